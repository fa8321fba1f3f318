// One run of a scenario on one broker. A scenario asserts nothing: it only records what its clients observe.
import type { IClientOptions } from "mqtt";
import { poll, sleep } from "../soak/wait.ts";
import type { Broker } from "./brokers.ts";
import { Device, type Message, type Qos, type Reader } from "./device.ts";
import { type Observations, together } from "./observations.ts";
import { Program, type ProgramOptions } from "./program.ts";

/** A message is missing when its reader has received nothing for this long. Telegraf writes every ten seconds. */
const silenceSeconds = 12;

/** The options of an MQTT 5.0 client with a persistent session. */
export const persistent5: IClientOptions = {
  protocolVersion: 5,
  clean: false,
  properties: { sessionExpiryInterval: 604_800 },
};

/** Waits until `isDone`, or until `progress` stops changing. Counts polls, so that a busy machine gets more time. */
export async function settle(isDone: () => boolean, progress: () => number): Promise<void> {
  for (let polls = 0; polls < silenceSeconds * 4 && !isDone(); polls++) {
    const before = progress();
    await sleep(0.25);
    if (progress() !== before) polls = 0;
  }
}

/** Resolves when a program's subscription to `plant/#` works. */
export function untilSubscribed(publisher: Device, reader: Reader): Promise<void> {
  const before = reader.arrivals.size;
  return poll(`${reader.name} to subscribe`, async () => {
    publisher.publish("plant/probe", 1);
    await sleep(0.5);
    return reader.arrivals.size > before;
  });
}

export class Scene implements Disposable {
  readonly broker: Broker;
  /** The first level of all topics, which lets scenarios share a broker. */
  readonly prefix: string;
  readonly observations: Observations = new Map();
  readonly #devices: Device[] = [];
  readonly #programs: Program[] = [];
  readonly #ignoredPrefixes: string[] = [];
  readonly #restartIsNear = Promise.withResolvers<void>();

  constructor(broker: Broker, prefix: string) {
    this.broker = broker;
    this.prefix = prefix;
  }

  /** Connects a client. By default, MQTT.js uses 3.1.1 and a clean session. */
  async device(name: string, options: IClientOptions = {}): Promise<Device> {
    const device = new Device(this.prefix, name, { port: this.broker.port, ...options });
    this.#devices.push(device);
    await device.online();
    return device;
  }

  /** Starts a program, which ends with the scene. */
  program(prefix: string, name: string, options: ProgramOptions): Program {
    const program = new Program(prefix, name, { port: this.broker.port, ...options });
    this.#programs.push(program);
    return program;
  }

  /** Resolves a second before the restart of {@link restartWhenReady}. */
  get restartIsNear(): Promise<void> {
    return this.#restartIsNear.promise;
  }

  /** Returns a function that resolves after the restart, which begins when the function has had so many calls. */
  restartWhenReady(calls: number, restart: () => Promise<void>): () => Promise<void> {
    const restarted = this.restartIsNear.then(() => sleep(1)).then(restart);
    let left = calls;
    return () => {
      if (--left === 0) this.#restartIsNear.resolve();
      return restarted;
    };
  }

  async subscriber(name: string, filter: string, qos: Qos, options: IClientOptions = {}): Promise<Device> {
    const device = await this.device(name, options);
    await device.subscribe(filter, qos);
    return device;
  }

  /** Connects a subscriber of each kind. Some are probably not on the shard of the publisher. */
  subscribers(filter: string, qos: Qos, common: IClientOptions = {}): Promise<Device[]> {
    const kinds: Record<string, IClientOptions> = {
      clean3: {},
      persistent3: { clean: false },
      clean5: { protocolVersion: 5 },
      persistent5,
    };
    return Promise.all(
      Object.entries(kinds).map(([name, options]) => this.subscriber(name, filter, qos, { ...options, ...common })),
    );
  }

  count(name: string, value: number): void {
    this.observations.set(name, { kind: "count", value });
  }

  /** Restores each count of an earlier round that was worse than the count of the latest round. */
  keepWorse(earlier: Observations): void {
    for (const [name, { kind, value }] of earlier) {
      if (kind === "count" && value > Number(this.observations.get(name)?.value)) this.count(name, value);
    }
  }

  /** Leaves the topics with this prefix out of {@link recordRetained}, because brokers rightly differ there. */
  ignoreRetained(prefix: string): void {
    this.#ignoredPrefixes.push(prefix);
  }

  /** Records the scene's retained messages, as a new subscriber gets them. */
  async recordRetained(): Promise<void> {
    const reader = await this.program(this.prefix, "final-reader", {}).online();
    await reader.subscribe("#", 0);
    void reader.publish("final-marker", "", { qos: 0 });
    await poll("the final retained messages", () => reader.received.some(({ topic }) => topic === "final-marker"));
    const isCompared = (topic: string): boolean =>
      !this.#ignoredPrefixes.some((prefix) => `${this.prefix}/${topic}`.startsWith(prefix));
    const retained = reader.received.filter(({ topic, retain }) => retain && isCompared(topic));
    const value = retained.map(({ topic, text }) => `${topic} = ${text.slice(0, 60)}`);
    this.observations.set("final retained messages", { kind: "set", value });
  }

  /** Waits for messages that each reader wants, and records their loss, order, delay and packets. */
  async expect(readers: readonly Reader[], subject: string, messages: readonly Message[]): Promise<void> {
    if (messages.length === 0) throw new Error(`no messages were accepted for "${subject}"`);
    await Promise.all(readers.map((reader) => this.#expect(reader, subject, messages)));
  }

  /** Like {@link expect}, for a reader that may wait for its turn for as long as its fleet makes progress. */
  expectInTurn(reader: Reader, subject: string, messages: readonly Message[], fleet: readonly Reader[]): Promise<void> {
    return this.#expect(reader, subject, messages, fleet);
  }

  /** Records how many of these expired or denied messages have arrived so far. */
  forbid(readers: readonly Reader[], subject: string, messages: readonly Message[]): void {
    for (const { name, arrivals } of readers)
      this.count(`${name}: ${subject}: delivered`, messages.filter(({ id }) => arrivals.has(id)).length);
  }

  /** Records how many other messages the reader received before these messages. */
  position({ name, arrivals }: Reader, subject: string, messages: readonly Message[], since = 0): void {
    const value = Math.max(since, ...messages.map(({ id }) => arrivals.get(id)?.position ?? arrivals.size)) - since;
    this.observations.set(`${name}: ${subject}: messages ahead`, { kind: "position", value });
  }

  /** Treats the clients `NAME0`, `NAME1` and so on as one client, because a broker may serve them in any order. */
  combine(name: string): void {
    for (const [label, observation] of [...this.observations].toSorted(([a], [b]) => a.localeCompare(b))) {
      const combined = label.replace(new RegExp(`^${name}\\d+:`), `${name}s:`);
      if (combined === label) continue;
      this.observations.delete(label);
      this.observations.set(combined, together(observation, this.observations.get(combined)));
    }
  }

  /** Runs the story, and records the closed connections and the wills that their clients did not cause. */
  async watchConnections(story: () => Promise<void>): Promise<void> {
    const monitor = await this.subscriber("monitor", "wills/#", 0);
    await story();
    await this.expect([monitor], "last message", monitor.publish("wills/end", 1));
    for (const { name, closes, drops } of this.#devices) {
      this.count(`${name}: connections closed`, closes);
      this.count(`${name}: wills`, Math.max(0, (monitor.arrivals.get(name)?.copies ?? 0) - drops));
    }
  }

  /** Like {@link watchConnections}, while two unrelated clients exchange messages. */
  watchBystanders(story: () => Promise<void>): Promise<void> {
    return this.watchConnections(async () => {
      const bystander = await this.subscriber("bystander", "weather", 1);
      const station = await this.device("station");
      const messages: Message[] = [];
      const end = story().then(() => "ended");
      do messages.push(...station.publish("weather", 1), ...station.publish("weather", 1, { qos: 1 }));
      while ((await Promise.race([end, sleep(0.5)])) !== "ended");
      await this.expect([bystander], "weather", messages);
    });
  }

  [Symbol.dispose](): void {
    for (const client of [...this.#devices, ...this.#programs]) client.die();
  }

  async #expect(
    reader: Reader,
    subject: string,
    messages: readonly Message[],
    fleet: readonly Reader[] = [reader],
  ): Promise<void> {
    const { name, arrivals, subscribing } = reader;
    let missing = messages;
    const isComplete = (): boolean => (missing = missing.filter(({ id }) => !arrivals.has(id))).length === 0;
    await settle(isComplete, () => fleet.reduce((sum, each) => sum + each.arrivals.size + each.parts, 0));
    const label = `${name}: ${subject}`;
    const positions = new Map<string, number>();
    let [reordered, delay] = [0, 0];
    for (const { id, series, sentAt } of messages) {
      const arrival = arrivals.get(id);
      if (arrival === undefined) continue;
      if (arrival.position < (positions.get(series) ?? 0)) reordered++;
      positions.set(series, arrival.position);
      delay = Math.max(delay, arrival.at - sentAt);
    }
    // A broker that drops messages delivers the rest sooner, which is no advantage.
    if (isComplete()) this.observations.set(`${label}: seconds`, { kind: "seconds", value: Math.round(delay / 1000) });
    this.count(`${label}: missing`, missing.length);
    this.count(`${label}: out of order`, reordered);
    const packets = messages.map(({ id, retaining }) => {
      const isRace = retaining !== undefined && retaining.from < subscribing.to && subscribing.from < retaining.to;
      return isRace ? null : (arrivals.get(id)?.packet ?? null);
    });
    this.observations.set(`${label}: packets`, { kind: "packets", value: packets });
  }
}
