import assert from "node:assert/strict";
import { join } from "node:path";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { freePorts, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { startLoadBalancer } from "./load-balancers.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

/** A device with a will, which makes exactly one attempt to reconnect whenever its connection closes. */
class Device {
  reconnects = 0;
  /** Rejects if the latest attempt has failed. */
  connection: Promise<MqttJs>;
  #hasEnded = false;

  constructor(port: number, number: number) {
    this.connection = this.#connect(port, number);
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    await (await this.connection).client.endAsync();
  }

  async #connect(port: number, number: number): Promise<MqttJs> {
    const clientId = `${port}-${number}`;
    const will = { topic: "wills", payload: Buffer.from(clientId), qos: 1, retain: false } as const;
    const options = {
      clientId,
      will,
      clean: number % 3 > 0,
      properties: { sessionExpiryInterval: number % 3 > 0 ? 0 : 600 },
    };
    const connection = await MqttJs.connected({ host: "127.0.0.1", port }, number % 2 === 0 ? 4 : 5, options);
    connection.client.once("close", () => {
      if (this.#hasEnded) return;
      this.reconnects++;
      this.connection = this.#connect(port, number);
      this.connection.catch(() => {
        // The test awaits the connection after each restart.
      });
    });
    return connection;
  }
}

scenario(
  "in a rolling restart behind HAProxy and nginx, no reconnect fails and no will is published",
  async () => {
    const [site, http, folder] = [await loopbackMachines(3), await freePorts(3), temporaryFolder("cluster")];
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      leaseSeconds: 20,
      startSeconds: 120,
      clusterSettings: { drain_delay_seconds: 4 },
      settingsOf: (node) => ({
        listeners: { mqtt: { addr: site.machines[node]?.mqtt ?? "" }, http: { addr: `127.0.0.1:${http[node]}` } },
      }),
    });
    const ready = (node: number): Promise<void> =>
      eventually(async () => assert.equal((await fetch(`http://127.0.0.1:${http[node]}/health/ready`)).status, 200));
    await Promise.all(machines.numbers.map(ready));
    const watch = (): Promise<MqttJs> =>
      eventually(() => MqttJs.connected(machines.endpointOf(0), 4, { clientId: "watcher", clean: false }));
    const { client } = await watch();
    await client.subscribeAsync("wills", { qos: 1 });
    await client.endAsync();
    await using haproxy = await startLoadBalancer("haproxy", site, http);
    await using withTcpChecks = await startLoadBalancer("haproxy", site);
    await using nginx = await startLoadBalancer("nginx", site);
    const devices = [haproxy, withTcpChecks, nginx].flatMap(({ port }) =>
      Array.from({ length: 12 }, (_, number) => new Device(port, number)),
    );
    for (const node of machines.numbers) {
      await Promise.all(devices.map(({ connection }) => connection));
      await machines.end(node, "node", "SIGTERM");
      machines.run(node, "node");
      await ready(node);
    }
    await Promise.all(devices.map((device) => device.end()));
    assert.ok(devices.every(({ reconnects }) => reconnects > 0));
    await using watcher = await watch();
    await watcher.client.publishAsync("wills", "end", { qos: 1 });
    assert.equal((await watcher.next()).text, "end");
  },
  { within: 400_000 },
);
