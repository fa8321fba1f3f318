import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { it } from "node:test";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { freePorts, RawClient, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { tenantFiles } from "../../kit/tenants-under-test.ts";

const module = join(import.meta.dirname, "../../../examples/plugin-tcp-gateway/plugin.js");

it("a device call on one node reaches a plugin's client and an MQTT client on another node", async (t) => {
  const [site, { http, keys }, ports] = [await loopbackMachines(2), await tenantFiles(), await freePorts(4)];
  const folder = temporaryFolder("plugin-cluster");
  await using cluster = await ClusterMachines.start(site, {
    folder,
    logs: folder,
    leaseSeconds: 30,
    settingsOf: (machine) => ({
      listeners: {
        mqtt: { addr: site.machines[machine]?.mqtt ?? "" },
        http: { addr: `127.0.0.1:${ports[machine]}`, keys_file: http.keys_file },
      },
      plugins: [{ module, options: { port: ports[2 + machine] } }],
    }),
  }).catch((error: unknown) => {
    if (!(error instanceof SkipTest)) throw error;
    t.skip(error.message);
    return null;
  });
  if (cluster === null) return;
  const headers = { authorization: `Bearer ${keys.all}`, "content-type": "application/json" };
  const signal = AbortSignal.timeout(90_000);
  for (const port of ports.slice(0, 2)) {
    const url = `http://127.0.0.1:${port}/api/v1/plugins/tcp-gateway/status`;
    for (; (await fetch(url, { headers }).catch(() => null))?.ok !== true; signal.throwIfAborted())
      await pollInterval();
  }
  const call = async (body: object): Promise<unknown> =>
    (
      await fetch(`http://127.0.0.1:${ports[0]}/api/v1/requests`, {
        method: "POST",
        headers,
        body: JSON.stringify(body),
      })
    ).json();

  const meter = connect(ports[3] as number, "127.0.0.1")
    .setEncoding("utf8")
    .on("error", () => {});
  t.after(() => meter.destroy());
  for (const line of ["LOGIN meter", "SUB meter"]) {
    meter.write(`${line}\n`);
    assert.deepEqual(await once(meter, "data", { signal }), ["OK\n"]);
  }
  meter.once("data", () => meter.write("PUB meter/out 42\n"));
  const expected = { outcome: "replied", clientId: "meter", payload: "42", encoding: "text" };
  assert.deepEqual(await call({ topic: "meter", replyTopic: "meter/out" }), expected);

  const target = { host: "127.0.0.1", port: Number(site.machines[1]?.mqtt.split(":")[1]), adopt: () => {} };
  const lamp = await RawClient.connected(target, 4, { clientId: "lamp", cleanStart: false });
  await lamp.subscribe("lamp", { qos: 1 });
  const [response] = await Promise.all([call({ topic: "lamp", clientId: "lamp", waitFor: "ack" }), lamp.receive()]);
  assert.deepEqual(response, { outcome: "acknowledged" });
  await lamp.cut();
  assert.deepEqual(await call({ topic: "lamp", clientId: "lamp" }), { outcome: "offline" });
});
