// A machine's address is its identity in the node list, in etcd and in its certificate.
import { isIP } from "node:net";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { certificatesIn, type NodeTls } from "../peer/node-tls.ts";

/** The remedy for a machine that no longer has the address with which it joined. */
export const changedAddressAdvice: string =
  "if this machine's address has changed, restore the old address; or run akasa cluster leave OLD_ADDRESS on another " +
  "node, move this machine's data away, and join it again";

/** @throws AkasaError `config_invalid` if the cluster CA has issued the certificate for another host */
export function checkCertifiedAddress({ cert }: NodeTls, host: string): void {
  const [own] = certificatesIn(cert);
  if (own === undefined || (isIP(host) === 0 ? own.checkHost(host) : own.checkIP(host)) !== undefined) return;
  const what = `this machine joined as ${own.subject.replace("CN=", "")}, not as ${host}`;
  throw new AkasaError("config_invalid", `cluster.node: ${what}: ${changedAddressAdvice}`);
}
