// Runs what the Helm chart renders and what the Compose file declares. Kubernetes and Docker are not involved.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseAllDocuments } from "yaml";
import { needEtcd } from "../../kit/etcd.ts";
import type { RealClient } from "../../kit/mod.ts";
import { eventually } from "../../system/cluster/cluster-processes.ts";
import { scenario } from "../../system/kit/scenario.ts";
import { folderOfFormat } from "../../kit/folder-of-format.ts";
import { manifests } from "../helm.ts";
import { akasa, NamespaceContainers } from "./namespace-containers.ts";

interface ContainerSpec {
  readonly name: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[] | null;
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[];
}

interface PodSpec {
  readonly hostname?: string;
  readonly subdomain?: string;
  readonly initContainers?: readonly ContainerSpec[];
  readonly containers: readonly [ContainerSpec];
  readonly volumes: readonly { name: string; configMap?: { name: string }; secret?: { secretName: string } }[];
}

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec: { readonly template: { readonly spec: PodSpec } };
}

const dnsName = (pod: number): string => `mqtt-akasa-${pod}.mqtt-akasa-nodes.default.svc`;

/** Hosts beyond the four pods. */
const [jobHost, spareHost] = [4, 5];

/** Does for one release what Helm, the StatefulSet controller and the kubelet would do. */
class Release {
  readonly pods = new Map<number, { readonly host: number; readonly process: RealClient }>();
  readonly #containers: NamespaceContainers;
  #resources: readonly Resource[] = [];
  #claimFiles: Readonly<Record<string, string>> = {};

  constructor(containers: NamespaceContainers) {
    this.#containers = containers;
  }

  /** Installs or upgrades the release. Returns the output of the hook. */
  async apply(replicas: number): Promise<string> {
    const values = { replicas, config: { auth: { enable: false }, cluster: { lease_seconds: 10 } } };
    const rendered = parseAllDocuments(manifests(JSON.stringify(values))).map((each) => each.toJS() as Resource);
    const isUpgrade = this.#resources.length > 0;
    // The chart keeps an installed Secret through `lookup`, which finds nothing in `helm template`.
    const kept = this.#resources.filter(({ kind }) => kind === "Secret");
    this.#resources = [...kept, ...rendered];
    const job = this.#podSpec("Job");
    const hook = isUpgrade ? await this.#run(job, job.containers[0], "resize", jobHost).finished : null;
    assert.equal(hook?.errors ?? "", "");
    for (const pod of this.pods.keys()) if (pod >= replicas) await this.deletePod(pod);
    const missing = Array.from({ length: replicas }, (_, pod) => pod).filter((pod) => !this.pods.has(pod));
    await Promise.all(missing.map((pod) => this.startPod(pod, pod)));
    return hook?.output ?? "";
  }

  /** Installs a release of three replicas with a restore job, and returns the output of the job. */
  async restore(backup: string): Promise<string> {
    const values = { replicas: 3, config: { auth: { enable: false } }, restore: { claim: "backups" } };
    this.#resources = parseAllDocuments(manifests(JSON.stringify(values))).map((each) => each.toJS() as Resource);
    this.#claimFiles = { "/etc/akasa/backup/akasa.ndjson": backup };
    const job = this.#podSpec("Job");
    this.#containers.setName(`${job.hostname}.${job.subdomain}.default.svc`, jobHost);
    let printed = "";
    for (const container of [...(job.initContainers ?? []), ...job.containers]) {
      const { output, errors } = await this.#run(job, container, "mqtt-akasa-0", jobHost).finished;
      printed += output + errors;
    }
    this.#containers.setName(dnsName(0), null);
    return printed;
  }

  /** Resolves when the pod accepts clients. Its DNS name appears only after the pod has started. */
  async startPod(pod: number, host: number): Promise<void> {
    const spec = this.#podSpec("StatefulSet");
    for (const container of spec.initContainers ?? []) {
      const init = this.#run(spec, container, `mqtt-akasa-${pod}`, host);
      if (container.name === "wait-for-dns") await init.line(/waiting for/);
      this.#containers.setName(dnsName(pod), host);
      assert.equal((await init.finished).exitCode, 0);
    }
    const process = this.#run(spec, spec.containers[0], `mqtt-akasa-${pod}`, host);
    this.pods.set(pod, { host, process });
    await process.line(/listening/);
  }

  async deletePod(pod: number): Promise<void> {
    await this.pods.get(pod)?.process.stop();
    this.pods.delete(pod);
    this.#containers.setName(dnsName(pod), null);
  }

  #podSpec(kind: string): PodSpec {
    return (this.#resources.find((resource) => resource.kind === kind) as Resource).spec.template.spec;
  }

  #run(pod: PodSpec, container: ContainerSpec, name: string, host: number): RealClient {
    const fields: Record<string, string> = { "metadata.name": name, "status.podIP": this.#containers.addressOf(host) };
    const env: Record<string, string> = {};
    for (const { name: key, value = "", valueFrom } of container.env ?? []) {
      const expanded = value.replaceAll(/\$\((\w+)\)/g, (_, other: string) => env[other] ?? "");
      env[key] = valueFrom === undefined ? expanded : (fields[valueFrom.fieldRef.fieldPath] ?? "");
    }
    const files = { ...this.#claimFiles };
    for (const mount of container.volumeMounts ?? []) {
      const { configMap, secret } = pod.volumes.find((volume) => volume.name === mount.name) ?? {};
      const wanted = configMap?.name ?? secret?.secretName;
      const source = this.#resources.find(({ metadata, data }) => data !== undefined && metadata.name === wanted);
      for (const [file, text] of Object.entries(source?.data ?? {})) {
        files[`${mount.mountPath}/${file}`] = secret === undefined ? text : Buffer.from(text, "base64").toString();
      }
    }
    const argv = [...(container.command ?? akasa), ...(container.args ?? [])];
    return this.#containers.run({ host, volume: name, argv, env, files });
  }
}

/** A persistent session whose queue is filled and read through different nodes. */
function sessionOn(containers: NamespaceContainers) {
  const mosquitto = (program: string, host: number, ...words: readonly string[]): Promise<string> =>
    eventually(async () => {
      const argv = [program, "-h", containers.addressOf(host), "-q", "1", "-t", "news", ...words];
      const { output, errors } = await containers.client(argv).finished;
      assert.equal(errors, "");
      return output;
    });
  return {
    open: (host: number) => mosquitto("mosquitto_sub", host, "-i", "reader", "-c", "-E"),
    publish: (host: number, text: string) => mosquitto("mosquitto_pub", host, "-m", text),
    read: (host: number, count: number) => mosquitto("mosquitto_sub", host, "-i", "reader", "-c", "-C", `${count}`),
  };
}

scenario(
  "the Helm chart forms a cluster that scales from 3 to 4, to 3 and to 4 nodes, and survives pod restarts",
  async () => {
    needEtcd();
    await using containers = await NamespaceContainers.make(6);
    const release = new Release(containers);
    const session = sessionOn(containers);
    await release.apply(3);
    assert.equal(await release.apply(4), `added ${dnsName(3)}\nthe cluster has 4 nodes\n`);
    await session.open(3);
    await session.publish(0, "four");
    assert.equal(await release.apply(3), `removed ${dnsName(3)}\nthe cluster has 3 nodes\n`);

    // With a fourth etcd member left over, two running nodes would have no quorum.
    await release.deletePod(0);
    await session.publish(1, "two");
    await release.startPod(0, spareHost);
    assert.equal(await release.apply(3), "the cluster has 3 nodes\n");

    // Kubernetes has kept the volume of the removed pod.
    await release.apply(4);
    await session.publish(spareHost, "again");
    assert.equal(await session.read(3, 3), "four\ntwo\nagain\n");
  },
  { within: 400_000 },
);

scenario(
  "the restore job of the Helm chart gives its data to pods that start at the same time",
  async () => {
    needEtcd();
    await using containers = await NamespaceContainers.make(5);
    const release = new Release(containers);
    const { output: backup } = await containers.client([...akasa, "export", folderOfFormat(1)]).finished;
    assert.match(await release.restore(backup), /Restored on mqtt-akasa-0/);
    await release.apply(3);
    const reader = containers.client(["mosquitto_sub", "-h", containers.addressOf(2), "-t", "retained/6", "-C", "1"]);
    assert.equal((await reader.finished).output, "value 6\n");
  },
  { within: 300_000 },
);

scenario(
  "the Compose file forms a cluster that survives the loss of a container",
  async () => {
    needEtcd();
    const read = (name: string): string =>
      readFileSync(join(import.meta.dirname, "../../../packaging/container", name), "utf8");
    const { services } = parse(read("compose-cluster.yaml"), { merge: true }) as {
      readonly services: Readonly<Record<string, { readonly environment: Record<string, string> }>>;
    };
    await using containers = await NamespaceContainers.make(3);
    const nodes = Object.entries(services).map(([name, { environment: env }], host) => {
      containers.setName(name, host);
      const argv = [...akasa, "start", "--config", "/etc/akasa/akasa.yaml"];
      return containers.run({ host, volume: name, argv, env, files: { "/etc/akasa/akasa.yaml": read("akasa.yaml") } });
    });
    await Promise.all(nodes.map((node) => node.line(/listening/)));
    const session = sessionOn(containers);
    await session.open(0);
    await nodes[0]?.stop("SIGKILL");
    await session.publish(1, "kept");
    assert.equal(await session.read(2, 1), "kept\n");
  },
  { within: 200_000 },
);
