import { parseArgs } from "node:util";
import { encodeForwardedProperties } from "../../src/foundation/codec/mod.ts";
import {
  BatchWriter,
  completeSettings,
  expressionsOf,
  FlowSteps,
  openDriver,
  readBatch,
  type Row,
} from "../../src/processing/flow/mod.ts";
import { topicName } from "../../src/foundation/protocol/mod.ts";
import { Publication } from "../../src/storage/store/mod.ts";
import { type FlowSink, openSink, sinkNames } from "./flow-sinks.ts";
import { median } from "../harness/median.ts";

const usage = `node bench/processing/drivers.ts [options]

  Measures the CPU time of flow drivers per 200-byte message, without a broker or a sink, separately for expressions
  and for writing. Other load on the machine affects CPU time less than throughput.

  --only LIST    some of: ${sinkNames.join(", ")}
  --batch N      messages per batch (default 1000)
`;

/** Messages per round. The first rounds are JIT warm-up and are not counted. */
const roundMessages = 20_000;
const [warmUpRounds, rounds] = [4, 7];

const publication = new Publication({
  topic: { name: topicName("plant/press/reading"), bytes: Buffer.from("plant/press/reading") },
  payload: Buffer.alloc(200, "x"),
  properties: encodeForwardedProperties({}),
  qos: 1,
  retain: false,
  messageExpiryInterval: -1,
  receivedAt: 0,
  publisherId: "sensor",
});

function batchOf(first: number, count: number): Uint8Array {
  const batch = new BatchWriter();
  for (let number = first; number < first + count; number++) batch.add(publication, number, Date.now());
  return batch.take();
}

/** Returns the CPU time of `work` per message, in microseconds. */
async function timeOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / roundMessages;
}

async function measure(sink: FlowSink, batchMessages: number): Promise<string> {
  const settings = completeSettings(sink.system, sink);
  const steps = new FlowSteps([], expressionsOf(sink.system, settings.target));
  const { signal } = new AbortController();
  const driver = await openDriver(sink.system, { ...settings, flow: "bench", signal });
  const times: (readonly [steps: number, writing: number])[] = [];
  let next = 1;
  for (let round = 0; round < warmUpRounds + rounds; round++) {
    const taken = { steps: 0, writing: 0 };
    for (const end = next + roundMessages; next < end; next += batchMessages) {
      const messages = readBatch(batchOf(next, batchMessages));
      const rows: Row[] = [];
      taken.steps += await timeOf(async () => void rows.push(...(await steps.run(messages)).rows.keys()));
      taken.writing += await timeOf(async () => void (await driver.write(rows, signal)));
    }
    if (round >= warmUpRounds) times.push([taken.steps, taken.writing]);
  }
  driver.close();
  const [evaluating = 0, writing = 0] = [0, 1].map((part) => median(times.map((time) => time[part] ?? 0)));
  return `${evaluating.toFixed(1)} us for expressions, ${writing.toFixed(1)} us to write`;
}

const { values: words } = parseArgs({
  options: {
    only: { type: "string", default: sinkNames.join(",") },
    batch: { type: "string", default: "1000" },
    help: { type: "boolean", default: false },
  },
});
if (words.help) process.stdout.write(usage);
for (const name of words.help ? [] : words.only.split(",")) {
  await using sink = await openSink(name);
  if (sink !== null) process.stdout.write(`${name.padEnd(12)}${await measure(sink, Number(words.batch))}\n`);
}
