import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { preloadOption } from "../../kit/preload.ts";
import { akasa, type AkasaProcess, startAkasaProcess } from "../kit/akasa-process.ts";
import { persistent } from "../kit/persistent.ts";
import { scenario } from "../kit/scenario.ts";

/** Longer than the test may take, so that no message is due before the kill. */
const delaySeconds = 200;

/** Makes a broker start after a downtime of that delay. */
const afterDelay = preloadOption(`import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  const [now, uptime] = [Date.now, os.uptime];
  Date.now = () => now() + ${delaySeconds * 1000};
  os.uptime = () => uptime() + ${delaySeconds};
  syncBuiltinESMExports();`);

/** A broker that keeps what it acknowledges in `data`, and the clients of a test. */
async function startOn(
  data: string,
  ...variables: readonly string[]
): Promise<{ readonly broker: AkasaProcess; connect(clientId: string): Promise<RawClient> }> {
  const keeps = ["env", "AKASA_DURABILITY=local", `AKASA_DATA_DIR=${data}`, ...variables];
  const broker = await startAkasaProcess("hooks: [akasa:delayed-publish]\n", keeps);
  const target = { ...broker, adopt: () => {} };
  return { broker, connect: (clientId) => RawClient.connected(target, 5, persistent(5, clientId, 3600)) };
}

const count = 60;

/** Publishes delayed messages, and resolves when each is acknowledged. */
async function publishDelayed(publisher: RawClient): Promise<void> {
  for (let index = 0; index < count; index++) {
    const qos = index % 2 === 0 ? 1 : 2;
    await publisher.publishAcked(`$delayed/${delaySeconds}/news/${index}`, `m${index}`, { qos });
  }
}

/** Checks that the folder has every message, and copies it with `akasa export` and `akasa import`. */
async function copyByExport(data: string, copy: string): Promise<void> {
  const told = JSON.parse((await akasa("inspect", data, "--json").finished).output) as {
    delayedMessages: number;
    sessions: { queuedMessages: number }[];
  };
  const queued = told.sessions.reduce((sum, session) => sum + session.queuedMessages, 0);
  assert.deepEqual([told.delayedMessages, queued], [count, 0]);
  const exported = await akasa("export", data).finished;
  const importing = akasa("import", copy);
  importing.endInput(exported.output);
  const imported = await importing.finished;
  assert.match(imported.output, new RegExp(`, ${told.delayedMessages} delayed$`, "m"));
}

scenario(
  "delayed messages that were acknowledged survive kill -9, once each, also by way of an export",
  async () => {
    const folder = temporaryFolder("delayed");
    const [data, copy] = [join(folder, "data"), join(folder, "copy")];
    try {
      const first = await startOn(data);
      const away = await first.connect("away");
      await away.subscribe("news/#", { qos: 2 });
      await away.disconnect();
      await publishDelayed(await first.connect("publisher"));
      first.broker.signal("SIGKILL");
      await first.broker.stop();

      // A kill can leave messages in transit between shards. `akasa export` refuses such a folder until its next start.
      const isExported = shardsUnderTest() === 1;
      if (isExported) await copyByExport(data, copy);

      for (const path of isExported ? [data, copy] : [data]) {
        const again = await startOn(path, `NODE_OPTIONS=${afterDelay}`);
        const back = await again.connect("away");
        const payloads: string[] = [];
        for (let index = 0; index < count; index++) {
          const { topic, payload } = await back.receive();
          assert.equal(topic, `news/${payload.toString().slice(1)}`);
          payloads.push(payload.toString());
        }
        await back.expectNothing();
        assert.deepEqual(
          payloads,
          Array.from({ length: count }, (_, index) => `m${index}`),
        );
        await back.disconnect();
        await again.broker.stop();
      }
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
  { within: 150_000 },
);
