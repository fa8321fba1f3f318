/** `acl.check_retained_source`, and its import from mosquitto's `check_retain_source`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { startBroker } from "../../../src/server/broker/mod.ts";
import { loadConfig } from "../../../src/foundation/config/mod.ts";
import { freePorts, RawClient, type Target, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { confFile, inputFile, runMosquitto } from "../migration/mosquitto-comparison.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const at = (port = 0): Target => ({ host: "127.0.0.1", port, adopt: () => {} });

async function retain(target: Target, userName: string, topic: string): Promise<void> {
  const client = await RawClient.connected(target, 5, { userName });
  assert.ok((await client.publishAcked(topic, "m", { retain: true })).reasonCode < 0x80);
  await client.disconnect();
}

/** The topics of the retained messages that a new subscriber gets. */
async function replayed(target: Target): Promise<string[]> {
  const client = await RawClient.connected(target, 5);
  await client.subscribe("#");
  await client.ping();
  const topics = client.drain().flatMap((packet) => (packet.type === "publish" ? [packet.topic] : []));
  await client.disconnect();
  return topics.toSorted();
}

scenario("a retained message is withheld while its publisher may not publish to the topic", async () => {
  const rules = (...users: string[]): string =>
    ["allow subscribe,receive #", ...users.map((user) => `allow publish # user=${user} address=127.0.0.1`)].join("\n");
  const file = inputFile(rules("ann", "bob"));
  await using running = await startRunningBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0", trust_user_name: true } },
    acl: { file, check_retained_source: true },
  });
  const watcher = await RawClient.connected(running, 5);
  await watcher.subscribe("will");
  const will = { topic: "will", payload: "m", retain: true, qos: 1 };
  await (await RawClient.connected(running, 5, { userName: "ann", will })).cut();
  await watcher.takePublication("will");
  await retain(running, "ann", "a");
  await retain(running, "bob", "b");
  const expectOnEveryShard = async (topics: readonly string[]): Promise<void> => {
    const deadline = Date.now() + 20_000;
    for (let matches = 0; matches < 6;) {
      const found = await replayed(running);
      if (Date.now() > deadline) assert.deepEqual(found, topics);
      matches = found.join() === topics.join() ? matches + 1 : 0;
    }
  };
  writeFileSync(file, rules("bob"));
  await expectOnEveryShard(["b"]);
  writeFileSync(file, rules("ann", "bob", "eve"));
  await expectOnEveryShard(["a", "b", "will"]);
});

scenario("after an import and a restart, Akasa withholds the same retained messages as mosquitto", async () => {
  const [open, guarded] = (await freePorts(2)).map((port) => at(port));
  assert.ok(open !== undefined && guarded !== undefined);
  const acl = inputFile("");
  const allow = (...users: string[]): void => writeFileSync(acl, users.map((one) => `user ${one}\ntopic #\n`).join(""));
  const conf = confFile(
    "per_listener_settings true\ncheck_retain_source true\n" +
      `persistence true\npersistence_location ${temporaryFolder("data")}/\n` +
      `listener ${open.port} 127.0.0.1\nallow_anonymous true\n` +
      `listener ${guarded.port} 127.0.0.1\nallow_anonymous true\nacl_file ${acl}`,
  );
  allow("ann", "bob");
  let mosquitto = await runMosquitto(conf);
  await retain(guarded, "ann", "ann/guarded");
  await retain(open, "ann", "ann/open");
  await retain(guarded, "bob", "bob/old");
  await mosquitto.stop();
  allow("bob");
  mosquitto = await runMosquitto(conf);
  const original = await replayed(open);
  await mosquitto.stop();
  assert.deepEqual(original, ["ann/open", "bob/old"]);

  const [file, data] = [join(dirname(conf), "akasa.yaml"), join(dirname(conf), "data")];
  const result = await akasa("import-mosquitto", conf, "-o", file, "-d", data).finished;
  assert.equal(result.exitCode, 0, result.errors);
  const onAkasa = async (work: () => Promise<void>): Promise<void> => {
    const broker = await startBroker(loadConfig({ file, env: {} }).config);
    try {
      await work();
    } finally {
      await broker.stop();
    }
  };
  await onAkasa(async () => {
    assert.deepEqual(await replayed(open), original);
    await retain(guarded, "bob", "bob/new");
  });
  allow("ann");
  await onAkasa(async () => assert.deepEqual(await replayed(open), ["ann/guarded", "ann/open"]));
});

scenario("a forbid rule withholds the retained messages that a %u rule would still allow", async () => {
  const rules = "allow subscribe #\nallow publish %u\n";
  const file = inputFile(rules);
  await using running = await startRunningBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0", trust_user_name: true } },
    acl: { file, check_retained_source: true },
  });
  for (const user of ["ann", "bob"]) await retain(running, user, user);
  writeFileSync(file, `${rules}forbid publish # user=ann\n`);
  await running.broker.reload();
  assert.deepEqual(await replayed(running), ["bob"]);
});
