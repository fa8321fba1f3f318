// Runs a history against Akasa. At the end, all clients return and empty their queues, so that no message is "still
// queued", and a new client on each shard reads the retained messages. Then all sessions end, and must free
// their memory.
import {
  type ConnectStep,
  groups,
  type History,
  legacyClient,
  longSeconds,
  type Setup,
  type Step,
  type StoreState,
} from "./history.ts";
import { MemoryDatabase } from "../fixtures/store/memory-database.ts";
import { ScriptedClient } from "./scripted-client.ts";
import { SimulatedBroker } from "../fixtures/shard/simulated-broker.ts";
import { storeCheckMilliseconds, Trace } from "./trace.ts";

/** Longer than the broker delays any commit or confirmation. */
const silenceMilliseconds = 124;

/** After a shard's crash, the other shards wait half a second for its inbox entries. */
const orphanMilliseconds = 700;

/** Returns the observations. An exception in the broker is one of the trace's violations. */
export async function runHistory({ setup, steps }: History): Promise<Trace> {
  const run = new HistoryRun(setup);
  const onError = (error: unknown): void => {
    run.trace.violations.push({ rule: "exception", detail: error instanceof Error ? `${error.stack}` : String(error) });
  };
  process.setUncaughtExceptionCaptureCallback(onError);
  await run.perform(steps).catch(onError);
  process.setUncaughtExceptionCaptureCallback(null);
  return run.trace;
}

class HistoryRun {
  readonly trace: Trace;
  readonly #clients = new Map<string, ScriptedClient>();
  /** Connections that a new connection has replaced. The broker may still read their input. */
  readonly #replaced: ScriptedClient[] = [];
  #broker: SimulatedBroker;
  /** The time until which messages may wait for a crashed shard. */
  #orphansUntil = 0;
  /** False once the history is complete. */
  #isObserved = true;

  constructor(setup: Setup) {
    this.trace = new Trace(setup, () => this.#broker.now);
    this.#broker = this.#newBroker(setup, new MemoryDatabase(), 0);
  }

  async perform(steps: readonly Step[]): Promise<void> {
    try {
      await this.#broker.start();
      for (const step of steps) await this.#step(step);
      await this.#finish();
      await this.#release();
    } finally {
      this.#broker.kill();
    }
  }

  #newBroker(setup: Setup, database: MemoryDatabase, startedAt: number): SimulatedBroker {
    const { trace } = this;
    trace.shardsMax = Math.max(trace.shardsMax, setup.shards);
    return new SimulatedBroker(setup, {
      database,
      startedAt,
      onError: (detail) => trace.violations.push({ rule: "logged-error", detail }),
      onDropped: ({ clientId: client, reason, count, message: dropped }) => {
        if (!this.#isObserved) return;
        const message = dropped === null ? null : trace.messageOf(dropped.payload);
        const at = trace.record(`dropped ${message === null ? count : `m${message.id}`} for ${client}: ${reason}`);
        // An empty payload names no message, and must not explain the loss of another message.
        trace.drops.push({ client, reason, count: dropped !== null && message === null ? 0 : count, message, at });
      },
    });
  }

  async #step(step: Step): Promise<void> {
    const client = "client" in step ? this.#clients.get(step.client) : undefined;
    for (const other of this.#clients.values()) if (other !== client) other.flush();
    if (client?.state === "connecting") await this.#awaitConnack(client);
    switch (step.do) {
      case "connect":
        return this.#connect(step);
      case "run":
        for (let pass = 0; pass < step.passes; pass++) await this.#broker.pass();
        return undefined;
      case "await":
        return this.#await(step.text);
      case "settle":
        return this.#settle();
      case "wait":
        await this.#settle();
        await this.#broker.advance(step.seconds * 1000);
        return this.#settle();
      case "store":
        return this.#setStore(step.state);
      case "crashShard":
        return this.#crashShard();
      case "restart":
      case "crash":
        return this.#restart(step.do, step.shards ?? this.#broker.setup.shards);
      default:
        return client?.state === "connected" ? client.perform(step) : undefined;
    }
  }

  #connect(step: ConnectStep): void {
    const previous = this.#clients.get(step.client);
    // A refused CONNECT would leave the old connection open.
    if (previous?.state === "connected" && this.#broker.database.state !== "open")
      previous.perform({ do: "close", client: step.client });
    previous?.leave("takeover");
    if (previous !== undefined && previous.connection.end !== "crash") this.#replaced.push(previous);
    const shard = step.shard % this.#broker.setup.shards;
    const client = new ScriptedClient({ ...step, shard }, this.#broker.connect(shard), this.trace, previous);
    this.#clients.set(step.client, client);
  }

  async #awaitConnack(client: ScriptedClient): Promise<void> {
    const isDone = (): boolean => client.state !== "connecting";
    await this.#broker.advance(500, isDone);
    if (!isDone() && this.#broker.database.state === "failing") await this.#setStore("open");
    await this.#broker.advance(30_000, isDone);
    if (!isDone()) throw new Error(`${client.connection.options.client} gets no CONNACK`);
  }

  async #await(text: string): Promise<void> {
    const { log } = this.trace;
    const { length } = log;
    const isDone = (): boolean => log.slice(length).some((line) => line.includes(text));
    await this.#broker.advance(5000, isDone);
    if (!isDone()) throw new Error(`the trace never logs "${text}"`);
  }

  async #settle(): Promise<void> {
    const { trace } = this;
    const lastResent = (): number => Math.max(...trace.messages.map(({ resentAt }) => resentAt ?? 0));
    const [length, resentBefore] = [trace.messages.length, lastResent()];
    const rate = trace.setup.settings.max_messages_per_second;
    if (rate !== undefined) {
      const since = trace.settledBefore(Infinity);
      const recent = trace.messages.filter(({ isWill, sentAt, resentAt }) => !isWill && (resentAt ?? sentAt) > since);
      await this.#broker.advance((recent.length / rate) * 1000 + 200);
    }
    if (this.#orphansUntil > this.#broker.now) await this.#broker.advance(this.#orphansUntil - this.#broker.now);
    const replaced = this.#replaced.splice(0);
    await this.#broker.advance(1500, () => replaced.every(({ isClosed }) => isClosed));
    await this.#broker.drain();
    for (let events = -1; events < trace.log.length;) {
      events = trace.log.length;
      if (events > 100_000) throw new Error("the broker never stops sending");
      await this.#broker.advance(silenceMilliseconds);
      // An acknowledgement may have opened a publisher's window, and a CONNACK starts its resends.
      if (rate !== undefined && (trace.messages.length > length || lastResent() > resentBefore)) return this.#settle();
    }
    if (this.#broker.database.state !== "failing") trace.settled.push(trace.record("settled"));
  }

  async #setStore(state: StoreState): Promise<void> {
    const { trace } = this;
    const { database } = this.#broker;
    if (!trace.setup.durable || state === database.state) return;
    const previous = trace.outages.find(({ to }) => to === Infinity);
    const from = trace.record(`store ${state}`);
    database.state = state;
    if (state !== "open") trace.outages.push({ kind: state, from, to: Infinity });
    if (previous === undefined) return;
    await this.#broker.advance(storeCheckMilliseconds);
    previous.to = trace.record(`store no longer ${previous.kind}`);
  }

  async #restart(kind: "restart" | "crash", shards: number): Promise<void> {
    const { trace } = this;
    const old = this.#broker;
    if (kind === "restart" && old.database.state === "failing") await this.#setStore("open");
    trace.outages.push({ kind, from: trace.record(kind), to: Infinity });
    for (const client of this.#clients.values()) client.leave(kind);
    if (kind === "restart") await old.stop();
    old.kill();
    const database = old.database.copy();
    // Clients still receive the bytes that the old process has written.
    await new Promise((resolve) => setImmediate(resolve));
    this.#broker = this.#newBroker({ ...old.setup, shards }, database, old.now + 100);
    await this.#broker.start();
    const startedAt = trace.record("started");
    if (shards !== old.setup.shards) trace.resized.push(startedAt);
    for (const outage of trace.outages) outage.to = Math.min(outage.to, startedAt);
  }

  /** All clients leave at the same moment, so the promises are those for a crash of the process. */
  async #crashShard(): Promise<void> {
    const { trace } = this;
    const { durable, shards } = this.#broker.setup;
    if (!durable || shards === 1 || this.#broker.database.state !== "open") return;
    const outage = { kind: "crash" as const, from: trace.record("shard crash"), to: Infinity };
    trace.outages.push(outage);
    for (const client of this.#clients.values())
      if (client.state !== "offline") client.perform({ do: "close", client: client.connection.options.client });
    await this.#broker.crashShard();
    outage.to = trace.record("started");
    this.#orphansUntil = this.#broker.now + orphanMilliseconds;
  }

  async #finish(): Promise<void> {
    await this.#step({ do: "store", state: "open" });
    await this.#settle();
    for (const [client, { state, connection }] of this.#clients) {
      if (state !== "offline") await this.#step({ do: "resume", client });
      else this.#connect({ do: "connect", client, shard: connection.options.shard, expirySeconds: longSeconds });
    }
    await this.#step({ do: "settle" });
    // Jobs stay after the last UNSUBSCRIBE, or if only a QoS 0 member could receive them, until a worker takes them.
    for (const filter of groups.filter((group) =>
      this.trace.changes.some((each) => each.filter === group && (each.options?.qos ?? 0) === 0),
    )) {
      this.#connect({ do: "connect", client: `worker${groups.indexOf(filter)}`, shard: 0, expirySeconds: 0 });
      await this.#step({ do: "subscribe", client: `worker${groups.indexOf(filter)}`, filter, qos: 1 });
    }
    await this.#step({ do: "wait", seconds: 4 });
    // A refusal of a resent message closes a 3.1.1 connection again.
    if (this.#clients.get(legacyClient)?.state === "offline") {
      this.#connect({ do: "connect", client: legacyClient, shard: 0, expirySeconds: longSeconds });
      await this.#step({ do: "wait", seconds: 4 });
    }
    const readers = this.trace.messages.some(({ retain }) => retain === true) ? this.#broker.setup.shards : 0;
    for (let shard = 0; shard < readers; shard++) {
      this.#connect({ do: "connect", client: `reader${shard}`, shard, expirySeconds: 0 });
      await this.#step({ do: "subscribe", client: `reader${shard}`, filter: "#", qos: 0 });
    }
    await this.#step({ do: "settle" });
    for (const [client, { state, unsent }] of this.#clients)
      if (state === "connected" && unsent.length > 0)
        this.trace.violations.push({
          rule: "publisher-stalled",
          detail: `${client} has ${unsent.length} messages left`,
        });
    this.#expectZero("statistics", this.#broker.leftovers);
  }

  /** Ends all sessions and deletes all retained messages and losses, outside the trace. No memory may stay charged. */
  async #release(): Promise<void> {
    const broker = this.#broker;
    this.#isObserved = false;
    const unobserved = new Trace(broker.setup, () => broker.now);
    const replace = (client: string, shard: number): ScriptedClient => {
      const step = { do: "connect", client, shard, expirySeconds: 0, cleanStart: true } as const;
      return new ScriptedClient(step, broker.connect(shard), unobserved);
    };
    for (const client of this.#clients.values()) client.stopRecording();
    const clients = [...this.#clients].map(([client, { connection }]) => replace(client, connection.options.shard));
    await broker.advance(silenceMilliseconds);
    // The takeovers have published wills, which may be retained too.
    const topics = new Set(this.trace.messages.filter(({ retain }) => retain === true).map(({ topic }) => topic));
    for (const topic of topics)
      clients[0]?.perform({ do: "publish", client: "", topic, qos: 0, retain: true, size: "empty" });
    for (const client of clients) client.perform({ do: "disconnect", client: "" });
    broker.clearLosses();
    // Reading the accounts can start a turn, so a check after each pass would keep the broker busy.
    const isFree = (): boolean => Object.values(broker.memoryAccounts).every((value) => value === 0);
    // A handoff to a shard that has crashed leaves a subscription behind for about a minute.
    for (let left = 90_000; left > 0 && !isFree(); left -= silenceMilliseconds)
      await broker.advance(silenceMilliseconds);
    this.#expectZero("memory", broker.memoryAccounts);
  }

  #expectZero(rule: string, values: Record<string, number>): void {
    for (const [name, value] of Object.entries(values))
      if (value !== 0) this.trace.violations.push({ rule, detail: `${name} is ${value} at the end` });
  }
}
