import { parseArgs } from "node:util";
import { RawClient } from "../../test/kit/raw-client.ts";
import { startBroker } from "../harness/broker-process.ts";
import { compare, formatComparison } from "../harness/comparison.ts";
import { median } from "../harness/median.ts";
import { positive } from "../harness/options.ts";
import { asBuilt, durableAkasa } from "../peers.ts";
import { shortNumber } from "../reports/report.ts";
import { threadTimes } from "../harness/thread-times.ts";

const usage = `node bench/storage/filtered-consumers.ts [options]

  Measures the CPU time per message of a stream and a queue that have one filtered consumer per device. Runs with 100
  and with 10,000 devices alternate. The devices get QoS 1 messages in turn, with 50 messages in flight.

  --repeat N        runs per case; the median is reported (default 3)
`;

type Kind = "stream" | "queue";

const inFlight = 50;
const messages = 20_000;

/** Runs `step` for each number below `count`, with {@link inFlight} steps at a time. */
async function inBatches(count: number, step: (number: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < count; first += inFlight) {
    await Promise.all(Array.from({ length: inFlight }, (_, index) => step(first + index)));
  }
}

function cpuMicroseconds(pid: number): number {
  return [...threadTimes(pid).values()].reduce((sum, { microseconds }) => sum + microseconds, 0);
}

async function microsecondsPerMessage(kind: Kind, count: number): Promise<number> {
  const peer = asBuilt(durableAkasa(1));
  const broker = await startBroker({ ...peer, config: `${peer.config}${kind}s: { commands: { filter: 'cmd/#' } }\n` });
  const clients: RawClient[] = [];
  const target = { host: "127.0.0.1", port: broker.port, adopt: (client: RawClient) => void clients.push(client) };
  try {
    const [publishers, devices]: [RawClient[], RawClient[]] = [[], []];
    await inBatches(inFlight, async () => publishers.push(await RawClient.connected(target, 4)));
    await inBatches(count, async (device) => {
      const client = await RawClient.connected(target, 4);
      devices[device] = client;
      await client.subscribe(`$${kind}/commands/cmd/${device}`, { qos: 1 });
    });
    const send = async (number: number): Promise<void> => {
      await (publishers[number % inFlight] as RawClient).publishAcked(`cmd/${number % count}`, String(number));
      const { payload } = await (devices[number % count] as RawClient).receive();
      if (String(payload) !== String(number)) throw new Error(`expected message ${number}, got ${String(payload)}`);
    };
    // The first pass is the warm-up.
    await inBatches(messages, send);
    const before = cpuMicroseconds(broker.pid);
    await inBatches(messages, send);
    return (cpuMicroseconds(broker.pid) - before) / messages;
  } finally {
    for (const client of clients) client.close();
    await broker.stop();
  }
}

async function run(kind: Kind, repeat: number): Promise<void> {
  const [few, many]: [number[], number[]] = [[], []];
  for (let round = 0; round < repeat; round++) {
    few.push(await microsecondsPerMessage(kind, 100));
    many.push(await microsecondsPerMessage(kind, 10_000));
  }
  const comparison = compare(many, few);
  const ratio = comparison === null ? shortNumber(median(many) / median(few)) : formatComparison(comparison);
  const [withFew, withMany] = [shortNumber(median(few)), shortNumber(median(many))];
  process.stdout.write(`${kind}: ${withFew} us with 100 consumers, ${withMany} us with 10,000; ratio ${ratio}\n`);
}

// exit() also stops the child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

const { values } = parseArgs({ options: { repeat: { type: "string", default: "3" }, help: { type: "boolean" } } });
if (values.help === true) process.stdout.write(usage);
else for (const kind of ["stream", "queue"] as const) await run(kind, positive(values.repeat, "repeat"));
