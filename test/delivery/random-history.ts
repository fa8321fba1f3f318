// Each seed enables a random subset of the features (swarm testing). With all features in every history, frequent
// events such as takeovers would keep rare states such as a long backlog from arising.
import { SeededRandom } from "../../src/foundation/base/mod.ts";
import type { ConfigSettings } from "../../src/foundation/config/mod.ts";
import { type Content, groups, type History, legacyClient, longSeconds, relayClient, type Step } from "./history.ts";

/** The percentage of histories with each feature. */
const featurePercent = {
  qos2: 60,
  retained: 50,
  wills: 40,
  groups: 45,
  expiry: 35,
  newest: 30,
  slow: 60,
  backlogs: 45,
  broadcasts: 40,
  worker: 30,
  packetLimit: 25,
  queueLimit: 45,
  rateLimit: 12,
  queuedQos0: 12,
  restarts: 35,
  fullStore: 20,
  failingStore: 10,
  windows: 30,
};

type Feature = keyof typeof featurePercent;

const strategies = ["Random", "round_robin", "least_inflight", "sticky", "HashClientId", "HashTopicName"] as const;
const mixedPolicies = [
  { filter: "+/0", policy: "refuse" as const },
  { filter: "t/#", policy: "drop_oldest" as const },
];
const newestTopics = ["newest/0", "newest/1", "newest/2"];

export const variants = ["plain", "takeovers", "failures", "statuses", "workers", "options"] as const;

export type Variant = (typeof variants)[number];

/** A variant always has these features, and adds steps of its own for states that plain histories rarely reach. */
const featuresOfVariant: Record<Variant, readonly Feature[]> = {
  plain: [],
  /** Clients connect several times at once, also with Clean Start, while shards crash. */
  takeovers: ["restarts", "wills"],
  /** The store fails often, between wills and short bursts. */
  failures: ["failingStore", "wills"],
  /** A device sends a long series at QoS 0 on the topic of its will, to a subscriber that is behind. */
  statuses: ["wills", "slow", "backlogs"],
  /** Workers reconnect with jobs in flight. */
  workers: ["groups", "worker", "slow"],
  /** Subscriptions overlap, have every option, and meet a full store. */
  options: ["retained", "backlogs"],
};

/** Returns the history of a seed. */
export function randomHistory(seed: number, variant: Variant = "plain"): History {
  return new HistoryGenerator(seed, variant).history;
}

class HistoryGenerator {
  readonly history: History;
  readonly #random: SeededRandom;
  readonly #features = new Set<string>();
  readonly #steps: Step[] = [];
  readonly #online = new Set<string>();
  readonly #filters = new Map<string, string[]>();
  readonly #clients: readonly string[];
  readonly #persistent: readonly string[];

  readonly #variant: Variant;

  constructor(seed: number, variant: Variant) {
    this.#random = new SeededRandom(seed);
    this.#variant = variant;
    for (const name of featuresOfVariant[variant]) this.#features.add(name);
    for (const [name, percent] of Object.entries(featurePercent)) if (this.#chance(percent)) this.#features.add(name);
    this.#clients = ["a", "b", variant === "options" ? relayClient : "c", legacyClient, "d"].slice(
      0,
      this.#pick([3, 4, 5]),
    );
    this.#persistent = this.#clients.filter(() => this.#chance(65));
    const setup = {
      shards: 1 + (seed % 3),
      durable: seed % 4 > 0,
      settings: this.#settings(seed),
      schedule: seed,
      ...(this.#uses("broadcasts") && { broadcastAbove: 1 }),
    };
    for (const client of this.#clients) this.#connect(client);
    for (const client of this.#clients) if (this.#chance(80)) this.#subscribe(client);
    this.#steps.push({ do: "settle" });
    const settlePercent = this.#pick([10, 30, 70]);
    for (let left = 12 + this.#random.below(22); left > 0; left--) {
      if (variant !== "plain" && this.#chance(15)) this.#actForVariant(this.#pick(this.#clients));
      else this.#act(this.#pick(this.#clients));
      if (this.#chance(settlePercent)) this.#steps.push({ do: "settle" });
      else if (this.#chance(60)) this.#run();
    }
    this.history = { setup, steps: this.#steps };
  }

  #chance(percent: number): boolean {
    return this.#random.below(100) < percent;
  }

  #uses(feature: Feature, percent = 100): boolean {
    return this.#features.has(feature) && this.#chance(percent);
  }

  #pick<const Value>(values: readonly Value[]): Value {
    return values[this.#random.below(values.length)] as Value;
  }

  #settings(seed: number): ConfigSettings {
    return {
      ...(this.#uses("groups") && { shared_subscription_mode: this.#pick(strategies) }),
      ...(this.#features.has("groups") && (seed % 5 < 2 || this.#variant === "workers") && { max_inflight_shared: 3 }),
      ...(this.#uses("newest") && { newest_value_only: ["newest/#"] }),
      ...(this.#uses("queueLimit") && {
        max_in_mem_pending_messages: this.#pick([2, 4, 12]),
        max_in_db_pending_messages: this.#pick([0, 0, 6, 1000, 1000]),
        ...(this.#chance(60) &&
          this.#pick<ConfigSettings>([
            { when_queue_full: "drop_oldest" },
            { when_queue_full: "refuse" },
            { when_queue_full_by_topic: mixedPolicies },
          ])),
      }),
      ...(this.#uses("expiry", 35) && {
        message_expiry: [
          { filter: "t/1", seconds: null },
          { filter: this.#pick(["#", "+/0"]), seconds: this.#pick([1, 3]) },
        ],
      }),
      ...(this.#uses("rateLimit") && { max_messages_per_second: 10 }),
      ...(this.#uses("queuedQos0") && { queue_qos0_messages: true }),
      // The model expects one copy per session.
      ...(this.#variant === "options" && { multiple_subscription_id_in_publish: true }),
      // No result may depend on whether a message was cached.
      ...(seed % 7 < 4 && { max_queue_cache_bytes: seed % 7 < 2 ? 0 : 2048 }),
    };
  }

  #act(client: string): void {
    const steps = this.#steps;
    if (this.#uses("restarts", 6)) this.#restart();
    else if (this.#uses("fullStore", 10)) steps.push({ do: "store", state: this.#pick(["full", "full", "open"]) });
    else if (this.#uses("failingStore", 10)) steps.push({ do: "store", state: this.#pick(["failing", "open"]) });
    else if (this.#chance(6)) steps.push({ do: "wait", seconds: this.#pick([1, 4, 4]) });
    else if (!this.#online.has(client) || this.#chance(10)) this.#connect(client);
    else if (this.#chance(14)) this.#leave(client);
    else if (this.#chance(16)) this.#subscribe(client);
    else if (this.#chance(8)) this.#unsubscribe(client);
    else if (this.#uses("slow", 18)) steps.push({ do: this.#pick(["hang", "acknowledge", "resume"]), client });
    else if (this.#uses("newest", 8)) this.#publishRounds(client);
    else if (this.#uses("backlogs", 25)) this.#buildBacklog(client);
    else if (this.#uses("worker", 25)) this.#loadWorker(client);
    else this.#publishBurst(client);
  }

  #actForVariant(client: string): void {
    if (this.#variant === "takeovers") this.#takeOver(client);
    else if (this.#variant === "failures") this.#failMeanwhile(client);
    else if (this.#variant === "statuses") this.#reportStatuses(client);
    else if (this.#variant === "workers") this.#reconnectWorker(client);
    else if (this.#chance(35)) this.#publishUnderPressure(client);
    else this.#overlap(client);
  }

  #takeOver(client: string): void {
    if (this.#chance(40)) this.#restart();
    for (let left = this.#pick([2, 2, 3]); left > 0; left--) {
      this.#connect(client, 40);
      if (this.#chance(60)) this.#run();
    }
  }

  #failMeanwhile(client: string): void {
    this.#steps.push({ do: "store", state: "failing" });
    if (!this.#online.has(client)) this.#connect(client);
    this.#publishBurst(client);
    if (this.#chance(60)) this.#leave(client);
    if (this.#chance(50)) this.#steps.push({ do: "wait", seconds: 4 });
    this.#steps.push({ do: "store", state: "open" });
  }

  #reportStatuses(publisher: string): void {
    const steps = this.#steps;
    const client = publisher === "a" ? "b" : "a";
    const reader = { do: "connect", client, expirySeconds: longSeconds, receiveMaximum: 1, slow: true } as const;
    const will = { topic: "t/0", qos: this.#pick([0, 1]) };
    const device = (): Step => ({
      do: "connect",
      client: publisher,
      shard: 0,
      expirySeconds: 0,
      cleanStart: true,
      will,
    });
    steps.push({ ...reader, shard: 0 }, { do: "subscribe", client, filter: "t/+", qos: 1 }, device(), { do: "settle" });
    for (let left = 4; left > 0; left--) steps.push({ do: "publish", client: publisher, topic: "t/1", qos: 1 });
    steps.push({ do: "settle" });
    if (this.#chance(50)) this.#restart();
    steps.push({ ...reader, shard: this.#random.below(6) }, device(), { do: "settle" });
    for (let left = this.#pick([18, 40]); left > 0; left--)
      steps.push({ do: "publish", client: publisher, topic: "t/0", qos: 0 });
    this.#online.add(client).add(publisher);
  }

  #reconnectWorker(publisher: string): void {
    const steps = this.#steps;
    const worker = { do: "connect", client: "w", expirySeconds: longSeconds, slow: true } as const;
    steps.push({ ...worker, shard: this.#random.below(6) });
    for (const filter of groups.slice(1))
      steps.push({ do: "subscribe", client: "w", filter, qos: Math.max(1, this.#qos()) });
    steps.push({ do: "settle" });
    for (let left = 10; left > 0; left--) {
      steps.push({ do: "publish", client: publisher, topic: this.#pick(["job/0", "job/1"]), qos: this.#qos() });
      if (this.#chance(20)) steps.push({ do: this.#pick(["reset", "acknowledge"]), client: "w" });
      if (this.#chance(25)) steps.push({ ...worker, shard: this.#random.below(6) });
      if (this.#chance(50)) this.#run();
    }
  }

  /** A client with overlapping subscriptions misses a burst, which its queue or the cache then holds. */
  #overlap(client: string): void {
    this.#connect(client);
    for (let left = 3; left > 0; left--) this.#subscribe(client);
    this.#steps.push({ do: "settle" });
    if (this.#chance(60)) this.#leave(client);
    this.#steps.push({ do: "settle" });
    this.#publishBurst(this.#pick(this.#clients));
  }

  /** A full store meets a subscriber that is behind, first with its own message and then with another client's. */
  #publishUnderPressure(other: string): void {
    const steps = this.#steps;
    const [client, topic, settle] = ["e", "own/0", { do: "settle" }] as const;
    const shard = this.#random.below(6);
    const publish = (from: string): Step => ({ do: "publish", client: from, topic, qos: 1 });
    steps.push({ do: "connect", client, shard, expirySeconds: longSeconds, receiveMaximum: 1, slow: true });
    steps.push({ do: "subscribe", client, filter: topic, qos: 1, noLocal: this.#chance(75) }, settle);
    steps.push(publish(other), publish(other), settle, { do: "store", state: "full" }, { do: "wait", seconds: 4 });
    steps.push(publish(client), settle, { do: "disconnect", client }, settle);
    steps.push(publish(other), settle, { do: "store", state: "open" });
  }

  #run(): void {
    this.#steps.push({ do: "run", passes: this.#pick([1, 1, 2, 3, 5, 8, 20]) });
  }

  #restart(): void {
    const resized = this.#chance(20) && { shards: this.#pick([1, 2, 3]) };
    const kind = this.#pick(["restart", "crash", "crash", "crashShard"]);
    this.#steps.push(kind === "crashShard" ? { do: kind } : { do: kind, ...resized });
    this.#online.clear();
  }

  #connect(client: string, cleanStartPercent = 8): void {
    const isPersistent = this.#persistent.includes(client) !== this.#chance(6);
    const isModern = client !== legacyClient;
    const cleanStart = isModern ? this.#chance(isPersistent ? cleanStartPercent : 80) : !isPersistent;
    const lifetime = isModern && this.#uses("expiry", 20) ? 2 : longSeconds;
    const delay = isModern && this.#chance(25) && { delaySeconds: 2 };
    this.#steps.push({
      do: "connect",
      client,
      shard: this.#random.below(6),
      expirySeconds: isPersistent ? lifetime : 0,
      ...(cleanStart && { cleanStart }),
      ...(isModern && this.#uses("slow", 60) && { receiveMaximum: this.#pick([1, 1, 2, 5, 65_535]) }),
      ...(isModern && this.#uses("packetLimit", 35) && { smallPackets: true }),
      ...(this.#uses("slow", 30) && { slow: true }),
      ...(this.#uses("windows", 70) && { window: this.#pick([1, 2, 5]) }),
      ...(this.#uses("wills", 60) && { will: { ...this.#content(client), ...delay } }),
    });
    this.#online.add(client);
    if (cleanStart && this.#filters.delete(client)) this.#subscribe(client);
  }

  #leave(client: string): void {
    if (this.#uses("groups", 25)) this.#unsubscribe(client);
    this.#steps.push({ do: this.#pick(["disconnect", "disconnect", "close", "reset"]), client });
    this.#online.delete(client);
    if (this.#chance(20) || this.#uses("rateLimit", 50)) this.#connect(client);
  }

  #qos(): number {
    return this.#uses("qos2", 30) ? 2 : this.#pick([0, 1, 1]);
  }

  #subscribe(client: string): void {
    const isShared = client !== legacyClient && this.#uses("groups", 60);
    const direct = this.#uses("newest", 40) ? "newest/+" : this.#pick(["#", "t/+", "t/+", "t/0", "+/1"]);
    const filter = isShared ? (groups[this.#pick([0, 0, 0, 1])] as string) : direct;
    const noLocal = !isShared && client !== legacyClient && this.#chance(10);
    const qos = Math.max(this.#qos(), this.#qos());
    const options = this.#variant === "options" &&
      !isShared &&
      client !== legacyClient && {
        noLocal: this.#chance(30),
        retainHandling: this.#pick([0, 0, 1, 2]),
        isIdentified: this.#chance(70),
      };
    this.#steps.push({ do: "subscribe", client, filter, qos, ...(noLocal && { noLocal }), ...options });
    this.#filters.set(client, [...(this.#filters.get(client) ?? []), filter]);
  }

  #unsubscribe(client: string): void {
    this.#steps.push({ do: "unsubscribe", client, filter: this.#pick(this.#filters.get(client) ?? ["#"]) });
  }

  #content(client: string): Content {
    const direct = this.#uses("newest", 50) ? newestTopics : ["t/0", "t/1"];
    return {
      topic: this.#pick(this.#uses("groups", 55) ? ["job/0", "job/1"] : direct),
      qos: this.#qos(),
      ...(this.#uses("retained", 40) && { retain: true }),
      ...(client !== legacyClient && this.#uses("expiry", 50) && { expirySeconds: 2 }),
      ...(this.#uses("packetLimit", 30) && { size: "large" }),
    };
  }

  /** Other clients may subscribe or move in the middle of a burst. */
  #publishBurst(client: string): void {
    const uniform = this.#chance(40) ? this.#content(client) : null;
    for (let left = this.#uses("rateLimit", 20) ? 25 : this.#pick([1, 1, 2, 3, 5, 8, 14]); left > 0; left--) {
      const content = uniform ?? this.#content(client);
      const deletion = content.retain === true && this.#chance(6) && ({ size: "empty" } as const);
      this.#steps.push({ do: "publish", client, ...content, ...deletion });
      if (this.#chance(20)) this.#run();
      if (this.#chance(3)) this.#subscribe(this.#pick(this.#clients));
      if (this.#chance(2)) this.#connect(this.#pick(this.#clients));
    }
  }

  /** Another client falls behind, and its queue then meets a few random events. */
  #buildBacklog(publisher: string): void {
    const steps = this.#steps;
    const modern = this.#clients.filter((each) => each !== legacyClient);
    const client = this.#pick(modern.filter((each) => each !== publisher));
    const expiry = publisher !== legacyClient && this.#uses("queueLimit", 50) && { expirySeconds: 2 };
    const content = { ...this.#content(publisher), ...expiry, qos: Math.max(1, this.#qos()) };
    const filter = content.topic.startsWith("job/") ? (groups[0] as string) : "#";
    const publish = (count: number): void => {
      for (let left = count; left > 0; left--) steps.push({ do: "publish", client: publisher, ...content });
    };
    this.#connect(client);
    steps.push({ do: "subscribe", client, filter, qos: content.qos }, { do: "hang", client });
    if (this.#chance(40)) this.#leave(client);
    steps.push({ do: "settle" });
    publish(this.#pick([5, 14, 22]));
    steps.push({ do: "settle" });
    const events = [
      () => steps.push({ do: "unsubscribe", client, filter }),
      () => steps.push({ do: "subscribe", client: this.#pick(modern), filter, qos: 1 }),
      () => this.#leave(client),
      () => {
        steps.push({ do: "wait", seconds: 4 });
        publish(3);
        if (this.#chance(50)) this.#connect(client);
      },
      () => steps.push({ do: "connect", client, shard: this.#random.below(6), expirySeconds: 0, cleanStart: true }),
    ];
    for (const event of events.filter(() => this.#chance(55))) {
      event();
      if (this.#chance(70)) steps.push({ do: "settle" });
    }
  }

  /** A worker with two groups and an ordinary subscription falls behind or restarts. */
  #loadWorker(publisher: string): void {
    const steps = this.#steps;
    const client = "w";
    const connect = (): number =>
      steps.push({
        do: "connect",
        client,
        shard: this.#random.below(6),
        expirySeconds: longSeconds,
        receiveMaximum: this.#pick([1, 2, 5]),
      });
    connect();
    for (const filter of [...groups.slice(1), "t/+"])
      steps.push({ do: "subscribe", client, filter, qos: Math.max(1, this.#qos()) });
    const pause = this.#pick(["hang", "disconnect"]);
    steps.push({ do: "settle" }, { do: pause, client }, { do: "settle" });
    for (let left = this.#pick([6, 12, 20]); left > 0; left--) {
      steps.push({ do: "publish", client: publisher, topic: this.#pick(["job/0", "job/1", "t/0"]), qos: this.#qos() });
      if (this.#chance(15)) steps.push({ do: "acknowledge", client }, { do: "run", passes: 5 });
    }
    steps.push({ do: "settle" });
    if (this.#chance(20)) steps.push({ do: "unsubscribe", client, filter: groups[2] as string });
    if (pause === "disconnect" || this.#chance(30)) connect();
    else steps.push({ do: "resume", client });
  }

  /** Updates all newest-value topics faster than slow clients acknowledge. */
  #publishRounds(client: string): void {
    for (let round = 0; round < 6; round++) {
      for (const topic of newestTopics) this.#steps.push({ do: "publish", client, topic, qos: 1 });
      this.#steps.push({ do: "settle" });
      for (const other of this.#online) this.#steps.push({ do: "acknowledge", client: other });
    }
  }
}
