import assert from "node:assert/strict";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { freePorts, run, temporaryFolder } from "../../kit/mod.ts";
import { bindAddress, ShapedLinks } from "../../kit/shaped-links.ts";
import { NodeCertificate } from "./history/certificate-faults.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const large = Buffer.alloc(12_000_000);
const persistent = { clean: false, properties: { sessionExpiryInterval: 600 } };

scenario(
  "nodes behind NAT deliver over slow and stalled TLS links, and report the state of the links",
  async () => {
    const [site, http, folder] = [await loopbackMachines(2), await freePorts(2), temporaryFolder("cluster")];
    // The certificate names only the advertised address.
    const { files: tls } = new NodeCertificate(site);
    await using links = await ShapedLinks.start(site);
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      ownEtcd: true,
      leaseSeconds: 60,
      startSeconds: 120,
      clusterSettings: { bind_address: bindAddress, tls },
      settingsOf: (node) => ({
        max_packet_size_server: 2 * large.length,
        listeners: {
          mqtt: { addr: site.machines[node]?.mqtt ?? "" },
          http: { addr: `127.0.0.1:${http[node]}`, prometheus: true },
        },
      }),
    });
    const connect = (node: number, options = {}): Promise<MqttJs> =>
      eventually(() => MqttJs.connected(machines.endpointOf(node), 5, options));
    const reports = (path: string, text: RegExp): Promise<void> =>
      eventually(async () => assert.match(await (await fetch(`http://127.0.0.1:${http[0]}/${path}`)).text(), text));
    const status = async (): Promise<string> =>
      (await run(process.execPath, [akasaMain, "cluster", "status", "--data-dir", machines.dataOf(0)]).finished).output;
    await using publisher = await connect(0);
    await using clean = await connect(1);
    await using stored = await connect(1, persistent);
    await clean.client.subscribeAsync("clean", { qos: 1 });
    await stored.client.subscribeAsync("stored", { qos: 1 });
    await reports("health", /"ok"/);
    const link = links.mesh[1] ?? assert.fail();

    link.bytesPerSecond = 100_000;
    for (const payload of [large, "next"]) publisher.client.publish("clean", payload);
    await reports("health", /behind a slow link/);
    links.shape({ megabits: 20 });
    assert.deepEqual(
      (await clean.receive(2, 60_000)).map(({ payload }) => payload.length),
      [large.length, 4],
    );
    assert.ok(link.forwardedBytes < 1.1 * large.length, `${link.forwardedBytes}`);
    await publisher.client.publishAsync("stored", large, { qos: 1 });
    assert.equal((await stored.next()).payload.length, large.length);

    link.stall();
    const responses: string[] = [];
    const subscribed = stored.client.subscribeAsync("late", { qos: 1 }).then(() => responses.push("SUBACK"));
    await reports("metrics", /akasa_cluster_link_stalled\{.*\} 1/);
    await publisher.client.publishAsync("no/subscriber", "", { qos: 1 });
    const published = publisher.client.publishAsync("clean", "held", { qos: 1 }).then(() => responses.push("PUBACK"));
    assert.match(await status(), /running, (?:stalled link|no connection)/);
    assert.deepEqual(responses, []);
    link.resume();
    await Promise.all([subscribed, published]);
    await publisher.client.publishAsync("late", "recovered", { qos: 1 });
    assert.deepEqual([(await clean.next()).text, (await stored.next()).text], ["held", "recovered"]);

    await Promise.all([publisher, clean, stored].map(({ client }) => client.endAsync()));
    await Promise.all(machines.numbers.map((node) => machines.end(node, "node")));
    machines.run(0, "node");
    await reports("health", /not_ready/);
    assert.match(await status(), /^node +\S+ \(.+\)/);
  },
  { within: 300_000 },
);
