// Histories with mutual TLS between the nodes, and the renewal of their certificate.
import assert from "node:assert/strict";
import type { MachineSite } from "../../../kit/cluster-machines.ts";
import { presentedSerial } from "../../../kit/presented-serial.ts";
import { TestAuthority } from "../../../kit/test-certificates.ts";
import { eventually } from "../cluster-processes.ts";
import type { Fault, World } from "./faults.ts";

/** The default faults with TLS. Several other faults send requests to etcd without a certificate. */
export const faultsWithTls = "certificate-renewed,node-dies,node-replaced,engine-dies,rolling-restart,power-fails";

/** One certificate for all nodes that this process starts from now on. */
export class NodeCertificate {
  readonly files: Parameters<typeof presentedSerial>[1];
  readonly #authority = new TestAuthority();
  readonly #names: string;

  constructor({ machines }: MachineSite) {
    this.#names = machines.map(({ node }) => `IP:${node.split(":")[0]}`).join(",");
    const { certFile, keyFile } = this.renew();
    this.files = { ca_file: this.#authority.caFile, cert_file: certFile, key_file: keyFile };
    for (const [key, file] of Object.entries(this.files)) process.env[`AKASA_CLUSTER_TLS_${key.toUpperCase()}`] = file;
  }

  /** Overwrites the files. */
  renew(): ReturnType<TestAuthority["issue"]> {
    return this.#authority.issue("node", { subject: "/CN=node", names: this.#names });
  }
}

/** @param startNode starts the node of a machine */
export function certificateFaults(startNode: (world: World, machine: number) => void): Record<string, Fault> {
  return {
    "certificate-renewed": {
      what: "the certificate of all nodes is renewed, and the node of machine N reconnects after a restart",
      isSingleNode: true,
      isPossible: ({ certificate }) => certificate !== undefined,
      async strike(world, machine) {
        const { machines, certificate } = world;
        assert.ok(certificate !== undefined);
        const { serial } = certificate.renew();
        for (const [number, { node, etcd }] of machines.site.machines.entries()) {
          for (const address of machines.storing.includes(number) ? [node, etcd] : [node]) {
            await eventually(async () => assert.equal(await presentedSerial(address, certificate.files), serial));
          }
        }
        await machines.end(machine, "node", "SIGTERM");
        return () => startNode(world, machine);
      },
    },
  };
}
