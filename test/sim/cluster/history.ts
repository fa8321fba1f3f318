import type { TopicName } from "../../../src/foundation/protocol/mod.ts";
import { isKept } from "../../../src/mqtt/session/mod.ts";
import type { PersistentClient } from "../crash/crash-clients.ts";
import { differencesOf, movesIn, sessionsIn } from "../../fixtures/store/compare-replicas.ts";
import { faultsOf } from "./checker.ts";
import { retainedFaults, RetainedRelay } from "./retained-order.ts";
import { StatusDevices } from "./status-devices.ts";
import { SubscriptionChanges } from "./subscription-changes.ts";
import { WillClients } from "./wills.ts";
import { Publisher, SimulatedWire, Subscriber } from "./clients.ts";
import { ConfigurationCheck } from "./configuration.ts";
import { type FaultName, faultNames, faults, type World } from "./faults.ts";
import { SimulatedVersions } from "./lifecycle-faults.ts";
import { HealthyClients, singleNodeFaults } from "./healthy-clients.ts";
import { SimulatedEtcd } from "../../fixtures/cluster/simulated-etcd.ts";
import { nodeIndexes, SimulatedNode } from "./simulated-node.ts";
import { Network } from "../../fixtures/cluster/simulated-relay.ts";
import { Timeline } from "../../fixtures/base/timeline.ts";

/** What a history is made of. */
export interface HistoryOptions {
  readonly seed: number;
  /** Default: all. */
  readonly faults?: readonly FaultName[];
  /** True: a node may die before the places of the last one that died have successors. */
  readonly deathsOverlap?: boolean;
  /** The number of shards of each node. Default: 1. */
  readonly shards?: readonly number[];
  /** Gets everything that happens, line by line. */
  readonly onLine?: (line: string) => void;
}

const faultsPerHistory = 4;

/** Milliseconds that the cluster has for anything, once nothing is wrong. */
const patienceMilliseconds = 40_000;

/**
 * Three nodes in one thread while things go wrong. Clients with persistent sessions publish, subscribe and go from node
 * to node; in the end everything is put right, and what was promised has to be so.
 */
class History {
  readonly #world: World;
  readonly #timeline: Timeline;
  readonly #faults: readonly FaultName[];
  readonly #publishers: readonly Publisher[];
  readonly #subscribers: readonly Subscriber[];
  /** Those that are to be connected. */
  readonly #present: PersistentClient[] = [];
  /** All connections that each client has had. */
  readonly #wires = new Map<PersistentClient, SimulatedWire[]>();
  readonly #deathsOverlap: boolean;
  readonly #configuration: ConfigurationCheck;
  readonly #wills: WillClients;
  readonly #devices: StatusDevices;
  readonly #subscriptions: SubscriptionChanges;
  #isLively = false;

  constructor({
    seed,
    faults: chosen = faultNames,
    deathsOverlap = false,
    shards = [],
    onLine = () => {},
  }: HistoryOptions) {
    const timeline = new Timeline(seed);
    const note = (text: string): void => onLine(`${timeline.now.toFixed(3)} ${text}`);
    const machines: SimulatedNode[] = [];
    const versions = new SimulatedVersions(nodeIndexes.length, note);
    const further = shards.flatMap((count, node) => Array.from({ length: count - 1 }, () => node));
    const surroundings = {
      timeline,
      note,
      etcd: new SimulatedEtcd(timeline),
      network: new Network(),
      machines,
      versions,
      homes: [...nodeIndexes, ...further],
    };
    machines.push(...nodeIndexes.map((index) => new SimulatedNode(index, surroundings)));
    this.#world = { ...surroundings, nodes: machines };
    this.#timeline = timeline;
    this.#wills = new WillClients(this.#world);
    this.#devices = new StatusDevices(this.#world);
    this.#configuration = new ConfigurationCheck(this.#world, seed, () => this.#isLively);
    this.#subscriptions = new SubscriptionChanges(this.#world);
    this.#faults = chosen;
    this.#deathsOverlap = deathsOverlap;
    const now = (): number => timeline.now;
    this.#publishers = ["a", "b", "c"].map((name) => new Publisher(name, now));
    this.#subscribers = [
      new Subscriber("wide", { filter: "#", window: 100 }, now),
      new Subscriber("narrow", { filter: "#", window: 2 }, now),
      new Subscriber("away", { filter: "#", window: 100 }, now),
      new Subscriber("late", { filter: "plain/#", window: 100 }, now),
    ];
  }

  /** Answers how many messages were acknowledged. */
  async run(): Promise<number> {
    const timeline = this.#timeline;
    const [wide, narrow, away, late] = this.#subscribers as [Subscriber, Subscriber, Subscriber, Subscriber];
    for (const subscriber of [wide, narrow, away]) subscriber.subscribe();
    for (const node of this.#world.nodes) timeline.after(timeline.delay(100), () => node.start());
    this.#keepConnected();
    this.#present.push(...this.#publishers, wide, narrow, away);
    await this.#until(() => this.#unsettled());
    this.#present.pop();
    away.cut();

    this.#isLively = true;
    for (const publisher of this.#publishers) this.#keepPublishing(publisher);
    this.#keepRacing(0);
    this.#wills.start(() => this.#isLively);
    this.#devices.start(() => this.#isLively);
    this.#subscriptions.start(() => this.#isLively);
    new RetainedRelay(timeline, this.#publishers, () => this.#isLively).start();
    this.#keepMoving();
    // Its session begins while things go wrong, and so does its subscription, then or later.
    timeline.after(timeline.random.below(5000), () => this.#present.push(late));
    timeline.after(timeline.random.below(8000), () => late.subscribe());
    await this.#strike();
    this.#isLively = false;

    await this.#until(() => (this.#present.includes(late) ? [] : ["a client has yet to come"]));
    late.subscribe();
    this.#present.push(away);
    await this.#check();
    const retained = this.#retained();
    // What the nodes tell has to be what their disks have.
    faults["power-everywhere"].strike(this.#world, timeline.pick(this.#world.nodes))();
    await this.#check();
    for (const [topic, [now]] of this.#retained()) {
      const before = retained.get(topic)?.[0];
      if (now !== before) throw new Error(`${topic} retained "${before}" before a restart, and "${now}" after it`);
    }
    return this.#publishers.flatMap(({ sent }) => sent).filter(({ state }) => state === "acknowledged").length;
  }

  /** One fault after the other; the next one may come before the cluster has got over the last. */
  async #strike(): Promise<void> {
    const { timeline, nodes, note } = this.#world;
    for (let count = 0; count < faultsPerHistory; count++) {
      await timeline.run(timeline.random.below(1500));
      const [name, node] = [timeline.pick(this.#faults), timeline.pick(nodes)];
      if (faults[name].isDeadly && !this.#deathsOverlap) await this.#until(() => this.#unserved());
      // Only during the first fault, because the other nodes have to be healthy.
      const healthy = count === 0 && singleNodeFaults.includes(name) ? new HealthyClients(this.#world, node) : null;
      await healthy?.prepare();
      // A move or a commit takes a few milliseconds, which chance alone would hardly ever hit.
      if (timeline.oneIn(2)) {
        for (const client of this.#present) if (timeline.oneIn(2)) this.#move(client);
        await timeline.run(timeline.delay(10));
      }
      for (const publisher of this.#publishers) publisher.publish({ topic: "plain/2", qos: 2, retain: false });
      await timeline.run(timeline.delay(2));
      note(`fault: ${name} at node ${node.index}`);
      const putRight = faults[name].strike(this.#world, node);
      const { millisecondsMin = 0, millisecondsMax } = faults[name];
      const end = timeline.now + millisecondsMin + timeline.random.below(millisecondsMax - millisecondsMin);
      timeline.after(end - timeline.now, () => {
        note(`fault: ${name} is over`);
        putRight();
      });
      await healthy?.check();
      await timeline.run(Math.max(0, end - timeline.now) + 1);
    }
    await timeline.run(1000);
  }

  #keepConnected(): void {
    // The changing subscribers move only when they must, so that they can wait for a SUBACK through a whole fault.
    for (const client of [...this.#present, ...this.#subscriptions.clients])
      if (!client.connected) this.#connect(client);
    this.#timeline.after(100, () => this.#keepConnected());
  }

  #connect(client: PersistentClient): void {
    const { run } = this.#timeline.pick(this.#world.nodes);
    const listeners = run === null || run.life.isPaused ? [] : run.listeners;
    const peer = (listeners.length > 1 ? this.#timeline.pick(listeners) : listeners[0])?.connect() ?? null;
    if (run === null || peer === null) return;
    const note = (text: string): void => this.#world.note(`${client.clientId} at node ${run.name} ${text}`);
    client.dial = (_, handler) => {
      const wire = new SimulatedWire(run, peer, handler, note);
      this.#wires.set(client, [...(this.#wires.get(client) ?? []), wire]);
      return wire;
    };
    client.connect(0);
  }

  #keepPublishing(publisher: Publisher): void {
    if (!this.#isLively) return;
    const timeline = this.#timeline;
    const { topic, qos, retain } = timeline.pick([
      { topic: "plain/1", qos: 1, retain: false },
      { topic: "plain/2", qos: 2, retain: false },
      { topic: `kept/${publisher.clientId}`, qos: 2, retain: true },
    ] as const);
    publisher.publish({ topic, qos, retain });
    timeline.after(timeline.delay(timeline.oneIn(3) ? 150 : 2), () => this.#keepPublishing(publisher));
  }

  /** All publishers retain a message at once, each time for another topic: the outcome of each race stays. */
  #keepRacing(round: number): void {
    if (!this.#isLively) return;
    for (const publisher of this.#publishers) publisher.publish({ topic: `race/${round}`, qos: 1, retain: true });
    this.#timeline.after(this.#timeline.delay(300), () => this.#keepRacing(round + 1));
  }

  #keepMoving(): void {
    if (!this.#isLively) return;
    const timeline = this.#timeline;
    this.#move(timeline.pick(this.#present));
    timeline.after(timeline.delay(timeline.oneIn(2) ? 200 : 10), () => this.#keepMoving());
  }

  /** A client goes to some node, also while it still waits for another, and may leave its connection open. */
  #move(client: PersistentClient): void {
    if (this.#timeline.oneIn(2)) client.cut();
    else this.#wires.get(client)?.at(-1)?.abandon();
    this.#connect(client);
  }

  async #check(): Promise<void> {
    await this.#until(() => this.#unsettled());
    await this.#until(() => [...this.#unsettled(), ...this.#broken()]);
    // Something may still come that should not.
    await this.#timeline.run(1000);
    await this.#until(() => [...this.#unsettled(), ...this.#broken()]);
  }

  /** Waits until nothing is wrong any more. */
  async #until(wrong: () => readonly string[]): Promise<void> {
    const end = this.#timeline.now + patienceMilliseconds;
    while (wrong().length > 0) {
      if (this.#timeline.now > end) throw new Error(wrong().slice(0, 12).join("\n"));
      await this.#timeline.run(250);
    }
  }

  /** Places that have no shard, or one on a node that may yet be taken for dead. */
  #unserved(): string[] {
    const { nodes, etcd, homes } = this.#world;
    const runs = nodes.flatMap(({ run }) => (run !== null && etcd.isRenewed(run.name) ? [run] : []));
    const isServed = (slot: number): boolean => runs.some(({ shards }) => shards.get(slot)?.isStarted === true);
    return [...homes.keys()].filter((slot) => !isServed(slot)).map((slot) => `place ${slot} has no shard`);
  }

  /** What has yet to come to rest. */
  #unsettled(): string[] {
    const subscribers = this.#subscribers.filter((each) => this.#present.includes(each));
    return [
      ...this.#world.nodes.filter((node) => !isHome(node)).map(({ index }) => `node ${index} is not at its place`),
      ...this.#present.filter(({ online }) => !online).map(({ clientId }) => `${clientId} is not let in`),
      ...subscribers
        .filter((each) => each.subscribedAt === Infinity)
        .map((each) => `${each.clientId} cannot subscribe`),
      ...this.#publishers.filter(({ isQuiet }) => !isQuiet).map(({ clientId }) => `${clientId} waits for an answer`),
    ];
  }

  /** The promises that are not kept. */
  #broken(): string[] {
    const replicas = this.#world.nodes.map(({ disk }) => disk.entries);
    // First, because the other checks are too expensive to repeat while sessions wait to expire.
    const stored = sessionsIn(replicas[0] ?? new Map()) - this.#reservedQueues();
    if (stored !== this.#wires.size) return [`the store has ${stored} sessions for ${this.#wires.size} clients`];
    const wrong = [
      ...this.#subscribers.flatMap((each) => faultsOf(each, this.#publishers)),
      ...this.#subscribers.flatMap((each) => (each.filter === "#" ? this.#wills.faultsOf(each) : [])),
      ...this.#devices.faults((topic) => this.#retainedAt(topic), this.#subscribers),
      ...this.#subscriptions.faults,
      ...differencesOf(replicas),
      ...this.#configuration.violations(),
      ...movesIn(replicas[0] ?? new Map()),
    ];
    const shards = this.#shards();
    for (const [{ clientId }, wires] of this.#wires) {
      const sessions = shards.filter((shard) => shard.sessions.get(clientId) !== null).length;
      const connections = wires.filter(({ isHeld }) => isHeld).length;
      if (sessions !== 1 || connections !== 1)
        wrong.push(`${clientId}: ${sessions} sessions, ${connections} connections`);
    }
    for (const [topic, texts] of this.#retained()) {
      if (new Set(texts).size > 1) wrong.push(`the nodes retain for ${topic}: ${texts.join(", ")}`);
    }
    const all = this.#publishers.flatMap(({ sent }) => sent);
    for (const [topic, [text = ""]] of this.#retained()) wrong.push(...retainedFaults(topic, text, all));
    for (const { clientId, sent } of this.#publishers) {
      const topic = `kept/${clientId}`;
      const last = sent.findLastIndex(({ packet, state }) => packet.topic === topic && state === "acknowledged");
      const kept = this.#retainedAt(topic)[0] ?? "";
      // A later one that was refused when it was sent again may have been taken the first time.
      if (Number(kept.split(" ")[1] ?? -1) < last) wrong.push(`${topic} retains "${kept}" instead of ${last}`);
    }
    return wrong;
  }

  /** Counts the stored queues of groups whose last member has unsubscribed while jobs were waiting. */
  #reservedQueues(): number {
    const reserved = this.#shards().flatMap(({ sessions, router }) =>
      [...sessions.groups.backlogs.all.values()].filter(({ name, hasMembers }) => !hasMembers && isKept(router, name)),
    );
    return reserved.flatMap(({ queues }) => queues).filter(({ queued, persistent }) => queued > 0 && persistent).length;
  }

  #shards() {
    return this.#world.nodes.flatMap(({ run }) => Array.from(run?.shards.values() ?? [], ({ shard }) => shard));
  }

  /** What each shard retains, by topics. */
  #retained(): ReadonlyMap<string, readonly string[]> {
    const sent = this.#publishers.flatMap((each) => each.sent);
    const topics = new Set(sent.flatMap(({ packet }) => (packet.retain ? [packet.topic] : [])));
    return new Map(Array.from(topics, (topic) => [topic, this.#retainedAt(topic)]));
  }

  #retainedAt(topic: string): string[] {
    return this.#shards().map(({ retained }) =>
      Buffer.from(retained.get(topic as TopicName)?.payload ?? []).toString(),
    );
  }
}

/** True if the node listens, and runs the shards of its home slots and no others. */
function isHome({ run }: SimulatedNode): boolean {
  return run !== null && run.listeners.length === run.homeSlots.length && run.shards.size === run.homeSlots.length;
}

/**
 * Runs the history of a seed; answers how many messages were acknowledged.
 * @throws Error a promise was broken
 */
export async function runHistory(options: HistoryOptions): Promise<number> {
  try {
    return await new History(options).run();
  } catch (error) {
    throw new Error(`seed ${options.seed}: ${error instanceof Error ? error.message : String(error)}`, {
      cause: error,
    });
  }
}
