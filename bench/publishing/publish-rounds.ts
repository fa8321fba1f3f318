import type { HookRunner, Hooks } from "../../src/mqtt/hooks/mod.ts";

/** Messages per round. */
const messagesPerRound = 1000;

/** An in-memory client. */
interface Client {
  readonly peer: { onBytes: (bytes: Buffer) => void; send(bytes: Buffer): void };
  connect(clientId: string): void;
  subscribe(filter: string, options: object): void;
}

/** The subset of `MemoryBroker`, the socketless broker of the unit tests, that this benchmark uses. */
interface Broker {
  readonly hooks: HookRunner;
  stream(): Client;
  settled(): Promise<void>;
}

/** The `MemoryBroker` constructor. */
export type BrokerClass = new (settings: object, services: { readonly hooks: Hooks }) => Broker;

/** A benchmark variant. `run` returns nanoseconds per message. */
export interface Variant {
  readonly name: string;
  run(): Promise<number>;
}

/** The payload to publish and the hooks to install. */
export interface Publishing {
  readonly name: string;
  readonly qos: 0 | 1;
  readonly hooks?: Hooks;
  /** Default: 64 bytes of text. */
  readonly payload?: Buffer;
}

/** Imported at run time, because the module is a test helper of its layer. */
export async function loadMemoryBroker(): Promise<BrokerClass> {
  const path = `${import.meta.dirname}/../../test/fixtures/shard/memory-broker.ts`;
  return ((await import(path)) as { readonly MemoryBroker: BrokerClass }).MemoryBroker;
}

/** A publisher and a subscriber on a dedicated broker. */
export async function variant(
  MemoryBroker: BrokerClass,
  { name, qos, hooks = {}, payload = Buffer.alloc(64, 0x78) }: Publishing,
): Promise<Variant> {
  const broker = new MemoryBroker({}, { hooks });
  const [publisher, subscriber] = [broker.stream(), broker.stream()];
  publisher.connect("p");
  subscriber.connect("s");
  await broker.settled();
  subscriber.subscribe("a/b/c", { qos: 0 });
  await broker.settled();
  // Discard the output: parsing it would cost as much as sending it.
  for (const client of [publisher, subscriber]) client.peer.onBytes = () => {};
  const bytes = roundOf(qos, payload);
  return {
    name,
    async run() {
      const before = process.hrtime.bigint();
      publisher.peer.send(bytes);
      for (let pass = 0; pass < 3; pass++) await new Promise((resolve) => setImmediate(resolve));
      return Number(process.hrtime.bigint() - before) / messagesPerRound;
    },
  };
}

/** A round of PUBLISH packets of MQTT 5.0. */
function roundOf(qos: 0 | 1, payload: Buffer): Buffer {
  const topic = Buffer.from("a/b/c");
  const packets = Array.from({ length: messagesPerRound }, (_, index) => {
    const id = qos === 0 ? [] : [((index + 1) >> 8) & 0xff, (index + 1) & 0xff];
    const body = Buffer.concat([Buffer.from([0, topic.length]), topic, Buffer.from([...id, 0]), payload]);
    if (body.length > 127) throw new Error("the length of these packets has one byte");
    return Buffer.concat([Buffer.from([0x30 | (qos << 1), body.length]), body]);
  });
  return Buffer.concat(packets);
}

/** Returns the 10th percentile, because other load on the machine can only slow a round down. */
function undisturbed(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 10)] ?? Number.NaN;
}

/** Returns nanoseconds per message for each variant, based on the fastest rounds. */
export async function measure(variants: readonly Variant[], rounds: number): Promise<Map<string, number>> {
  const times = new Map(variants.map(({ name }) => [name, [] as number[]]));
  for (let round = Math.round(-rounds / 4); round < rounds; round++) {
    for (let index = 0; index < variants.length; index++) {
      const one = variants[(round & 1) === 0 ? index : variants.length - 1 - index] as Variant;
      const nanoseconds = await one.run();
      if (round >= 0) times.get(one.name)?.push(nanoseconds);
    }
  }
  return new Map(Array.from(times, ([name, values]) => [name, undisturbed(values)]));
}
