import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { temporaryFolder } from "../../kit/mod.ts";
import { type AkasaProcess, startAkasaProcess } from "../kit/akasa-process.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const smallHeap = ["env", "AKASA_DURABILITY=local", "NODE_OPTIONS=--max-old-space-size=256"];

/** Writes flow files, each of which reads the topic of its name and publishes to `out`. */
function flowsFolder(flows: Readonly<Record<string, readonly object[]>>): string {
  const folder = temporaryFolder("decoding-limits");
  for (const [name, steps] of Object.entries(flows)) {
    const flow = { from: [name], steps, batch: { milliseconds: 200 }, to: { topic: "'out'" } };
    writeFileSync(join(folder, `${name}.yaml`), JSON.stringify(flow));
  }
  return folder;
}

/** Publishes the payloads, and returns what a bystander receives from the flow until `last` arrives. */
async function outputs(
  akasa: AkasaProcess,
  topic: string,
  payloads: readonly (Buffer | string)[],
  last: string,
): Promise<string[]> {
  await using bystander = await MqttJs.connected(akasa, 5);
  await using device = await MqttJs.connected(akasa, 5);
  const received: string[] = [];
  const done = Promise.withResolvers<void>();
  bystander.client.on("message", (_, payload) => {
    received.push(payload.toString());
    if (payload.toString() === last) done.resolve();
  });
  bystander.client.on("close", () => done.reject(new Error("the bystander was disconnected")));
  await bystander.client.subscribeAsync("out", { qos: 1 });
  await Promise.all([...payloads.map((one) => device.client.publishAsync(topic, one, { qos: 1 })), done.promise]);
  return received;
}

const objects = (count: number): string => `[${"{},".repeat(count - 1)}{}]`;
const repeated = <Item>(length: number, item: Item): Item[] => Array.from({ length }, () => item);
const select = { select: { n: "size(payload)" } };

async function start(flows: Readonly<Record<string, readonly object[]>>): Promise<AkasaProcess> {
  return startAkasaProcess(`shards: 1\nflows_dir: ${flowsFolder(flows)}\n`, smallHeap);
}

for (const [format, steps] of Object.entries({
  json: [{ where: "size(payload) > 0" }, select],
  gzip: [{ decode: ["gzip", "json"] }, select],
})) {
  scenario(`with a 256 MiB heap, millions of values become a dead letter: ${format}`, async () => {
    await using akasa = await start({ f: steps });
    const payloads = [1, 5_500_000, 2].map(objects).map((text) => (format === "gzip" ? gzipSync(text) : text));
    assert.deepEqual(await outputs(akasa, "f", payloads, '{"n":2}'), ['{"n":1}', '{"n":2}']);
    await akasa.line(/moved messages to dead letters/);
    assert.doesNotMatch(JSON.stringify(await akasa.stop()), /crashed/);
  });
}

for (const [name, written, steps] of [
  ["a decode step", 60, [{ decode: "gzip" }, select]],
  ["dead letters", 0, [{ decode: "gzip" }, { select: { n: "size(payload) == 2 ? 2 : payload[0].missing" } }]],
  ["decode()", 60, [{ select: { list: "raw.decode('gzip').decode('json')" } }, { select: { n: "size(list)" } }]],
] as const) {
  scenario(`with a 256 MiB heap, a batch of payloads that are each within the limit fits: ${name}`, async () => {
    await using akasa = await start({ f: steps });
    const payloads = [...repeated(60, gzipSync(objects(80_000))), gzipSync(objects(2))];
    assert.deepEqual(await outputs(akasa, "f", payloads, '{"n":2}'), [...repeated(written, '{"n":80000}'), '{"n":2}']);
    assert.doesNotMatch(JSON.stringify(await akasa.stop()), /crashed/);
  });
}

scenario("with a 256 MiB heap, maps with numeric keys take no more memory than other maps", async () => {
  await using akasa = await start({ cbor: [{ decode: "cbor" }, select] });
  // 30,000 times {1000: 1}
  const payload = Buffer.from(`9f${"a11903e801".repeat(30_000)}ff`, "hex");
  assert.deepEqual(await outputs(akasa, "cbor", [payload], '{"n":30000}'), ['{"n":30000}']);
});
