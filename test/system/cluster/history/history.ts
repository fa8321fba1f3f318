import { type IClientOptions, type MqttClient, Store } from "mqtt";
import { pause, type Random, SeededRandom, systemClock } from "../../../../src/foundation/base/mod.ts";
import { ActionSchedule } from "./action-schedule.ts";
import { actions } from "./actions.ts";
import { Changes } from "./changes.ts";
import { type Endpoint, Publisher, report, reportSession, subscribe, Visit, visit, wanderer } from "./clients.ts";
import { ConfigurationCheck } from "./configuration.ts";
import { checkLogs } from "./crashes.ts";
import { DeviceStatus } from "./device-status.ts";
import type { Fault, World } from "./faults.ts";
import { OrderedWrites } from "./retained-order.ts";
import { HealthyClients } from "./healthy-clients.ts";
import { Judge } from "./judge.ts";
import { LateSubscription } from "./late-subscription.ts";
import { faultsOnDisks } from "./replicas.ts";
import { StreamCheck } from "./streams.ts";

/** Different messages that every subscriber gets while something is wrong, before a client moves: and so often. */
const messagesPerMove = 30;
const movesPerFault = 3;

const sweepMilliseconds = 1000;
const strikeDelayMillisecondsMax = 50;

/** The topic of which the last message is retained. */
const retainedTopic = "history/c";

/** A subscriber that goes from node to node. */
interface Receiver {
  readonly client: MqttClient;
  readonly judge: Judge;
}

/**
 * A cluster under load while things go wrong. Three clients publish numbers; two subscribers and the two members of a
 * shared group go from node to node; another subscriber is away and fetches its queue once in a round. The messages
 * also go to a stream and a queue. Further clients act on an {@link ActionSchedule}. After each round everything that
 * was acknowledged has to be there, and the nodes have to agree with each other.
 */
export class History {
  /** How often the cluster has confirmed each action. */
  readonly confirmed: Map<string, number> = new Map(Object.keys(actions).map((name) => [name, 0]));
  readonly #world: World;
  readonly #endpoints: readonly Endpoint[];
  /** Separate from the random numbers of the faults. */
  readonly #actionRandom: Random;
  readonly #changes: Changes;
  readonly #configuration: ConfigurationCheck;
  readonly #streams: StreamCheck;
  readonly #publishers: readonly Publisher[];
  readonly #receivers: readonly Receiver[];
  readonly #members: readonly MqttClient[];
  readonly #pool = new Judge("the group", { isGroup: true });
  readonly #away = new Judge("the one who was away");
  /** What it has of messages that it was getting when it left. */
  readonly #awayStore = new Store({ clean: false });
  /** The topics of the wills of accepted connections, one per round. */
  readonly #wills: string[] = [];
  #rounds = 0;
  /** How often a client was made to move. */
  #turns = 0;
  #phases: string[] = [];
  #phaseStart = 0;

  private constructor(world: World) {
    this.#world = world;
    world.moveClients = () => this.#moveAll();
    this.#changes = new Changes(world.patienceSeconds);
    this.#actionRandom = new SeededRandom(world.random.below(2 ** 30));
    const endpoints = world.machines.numbers.map((machine) => world.machines.endpointOf(machine));
    this.#endpoints = endpoints;
    this.#configuration = new ConfigurationCheck(world.deployment, endpoints, this.#changes);
    this.#streams = new StreamCheck(endpoints, this.#changes);
    world.purge = (machine) => this.#streams.purge(world.machines, machine);
    const entries = world.balancer === undefined ? endpoints : [world.balancer];
    const client = (name: string): MqttClient => wanderer(shuffled(entries, world.random), name);
    this.#receivers = ["one", "two"].map((name) => ({ client: client(name), judge: new Judge(name) }));
    this.#members = ["member-1", "member-2"].map(client);
    this.#publishers = [
      new Publisher(client("a"), "history/a", { qos: 2, retain: false }),
      new Publisher(client("b"), "history/b", { qos: 1, retain: false }),
      new Publisher(client("c"), retainedTopic, { qos: 2, retain: true }),
    ];
  }

  static async begin(world: World): Promise<History> {
    const history = new History(world);
    await history.#subscribe();
    return history;
  }

  async #subscribe(): Promise<void> {
    const changes = this.#changes;
    for (const { client, judge } of this.#receivers) report(client, judge, changes);
    for (const client of this.#members) report(client, this.#pool, changes);
    const clients = [...this.#receivers, ...this.#publishers].map(({ client }) => client);
    for (const client of [...clients, ...this.#members]) reportSession(client, this.#pool);
    const filters = ["history/#", "wills/#"];
    await Promise.all([
      ...this.#receivers.map(({ client }) => subscribe(client, filters, changes)),
      ...this.#members.map((client) => subscribe(client, ["$share/pool/history/#"], changes)),
    ]);
    const away = await this.#visit({ clientId: "away", incomingStore: this.#awayStore });
    await away.client.subscribeAsync(filters, { qos: 2 });
    await away.client.endAsync();
    const twin = await this.#visit({ clientId: "twin" });
    await twin.client.subscribeAsync("twin/#", { qos: 1 });
    await twin.client.endAsync();
    for (const publisher of this.#publishers) publisher.resume();
  }

  /** Lets something go wrong at a machine, and puts it right; throws where a promise was broken. */
  async round(fault: Fault, machine: number): Promise<void> {
    const stage = {
      round: this.#rounds,
      endpoints: this.#endpoints,
      changes: this.#changes,
      configuration: this.#configuration,
      moveClient: () => this.#moveOne(),
    };
    const schedule = new ActionSchedule(stage, this.#actionRandom);
    await this.#round(fault, machine, schedule).finally(() => schedule.end());
  }

  async #round(fault: Fault, machine: number, schedule: ActionSchedule): Promise<void> {
    this.#phases = [];
    this.#phaseStart = performance.now();
    const round = this.#rounds;
    const { machines } = this.#world;
    const mourned = await this.#connectWithWill(machine);
    const twin = await this.#visit({ clientId: "twin" }, [machine]);
    const connect = (options: IClientOptions, at?: readonly number[]): Promise<Visit> => this.#visit(options, at);
    const writes = await OrderedWrites.begin({ round, machine, machines: machines.numbers }, connect, this.#changes);
    const status = new DeviceStatus({ round, machine, machines: machines.numbers }, connect, this.#changes);
    await status.begin();
    const healthy = await this.#healthyClients(fault, machine);
    const next = (machine + 1) % machines.numbers.length;
    const late = await LateSubscription.prepare(`late-${round}`, [next, machine], connect);
    const opposite = fault.evictsEither && (await LateSubscription.prepare(`back-${round}`, [machine, next], connect));
    await schedule.prepare();
    schedule.enter("strike");
    // The fault interrupts the first actions at any of their steps.
    await pause(systemClock, this.#world.random.below(strikeDelayMillisecondsMax));
    const putRight = await fault.strike(this.#world, machine);
    schedule.enter("fault");
    this.#endPhase("strike");
    void late.run(fault.hasLargeMessage === true ? "large" : "small", this.#changes);
    void opposite?.run("small", this.#changes);
    await healthy?.connect();
    if (fault.goesOn !== false) {
      await status.reconnect();
      await this.#goOn();
      await this.#configuration.change(round, machine);
      const others = machines.numbers.filter((each) => each !== machine);
      await this.#visit({ clientId: "twin" }, others);
    }
    if (fault.goesOn !== false) await writes.duringFault();
    this.#endPhase("fault");
    await putRight();
    schedule.enter("restart");
    await this.#comeBack();
    schedule.finish("failback");
    this.#endPhase("restart");
    if (fault.goesOn === false) await status.reconnect();
    if (mourned.state !== "closed") mourned.cut();
    this.#rounds++;
    await this.#changes.until(
      () => twin.state === "closed",
      () => "the connection of a client that is elsewhere ends",
    );
    await this.#settle();
    await late.check(connect, this.#changes);
    await opposite?.check(connect, this.#changes);
    this.#endPhase("delivery");
    await this.#streams.check(this.#publishers);
    this.#endPhase("streams");
    await writes.check();
    await status.check();
    for (const name of await schedule.check()) this.confirmed.set(name, (this.confirmed.get(name) ?? 0) + 1);
    this.#endPhase("actions");
    await this.#race(round);
    this.#endPhase("race");
    await this.#configuration.converges();
    await this.#agree();
    checkLogs(machines, this.#world.restored);
    this.#endPhase("comparison");
    // Last, because a member that resumes can still revoke leases, and a node takes time to notice that.
    await healthy?.finish();
    if (healthy !== null) this.#endPhase("healthy clients");
    this.#streams.resume();
    for (const publisher of this.#publishers) publisher.resume();
  }

  /** The messages of the three publishers that the cluster has acknowledged. */
  get acknowledged(): number {
    return this.#publishers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  }

  /** The completed phases of the latest round, with their durations in seconds. */
  get phases(): string {
    return this.#phases.join(", ");
  }

  #endPhase(name: string): void {
    const now = performance.now();
    this.#phases.push(`${name} ${((now - this.#phaseStart) / 1000).toFixed(1)}`);
    this.#phaseStart = now;
  }

  async end(): Promise<void> {
    this.#streams.end();
    const clients = [...this.#receivers.map(({ client }) => client), ...this.#members];
    await Promise.all([
      ...this.#publishers.map((publisher) => publisher.end()),
      ...clients.map((client) => client.endAsync(true)),
    ]);
  }

  /** Each attempt has its own will, because a node may accept a connection that the client has given up. */
  #connectWithWill(machine: number): Promise<Visit> {
    let attempts = 0;
    const attempt = async (): Promise<Visit | null> => {
      const name = `${this.#rounds}-${attempts++}`;
      const will = { topic: `wills/${name}`, payload: Buffer.from("0"), qos: 2, retain: false } as const;
      const options = { clientId: `mourned-${name}`, will, properties: { sessionExpiryInterval: 30 } };
      const client = new Visit(this.#world.machines.endpointOf(machine), options, this.#changes);
      await this.#changes.until(() => client.state !== "asking", what);
      if (client.state !== "open") return null;
      this.#wills.push(will.topic);
      return client;
    };
    const what = (): string => `a client with a will connects to node ${machine}`;
    return this.#changes.attempts(attempt, what);
  }

  async #healthyClients({ isSingleNode }: Fault, victim: number): Promise<HealthyClients | null> {
    const { machines, checksHealthy } = this.#world;
    if (isSingleNode !== true || checksHealthy !== true) return null;
    const endpoints = machines.numbers.filter((each) => each !== victim).map((each) => machines.endpointOf(each));
    const clients = new HealthyClients(endpoints, this.#changes, this.#rounds);
    await clients.prepare();
    return clients;
  }

  /** Messages arrive although something is wrong, and clients move meanwhile. */
  async #goOn(): Promise<void> {
    for (let move = 0; move < movesPerFault; move++) {
      const goals = this.#receivers.map(({ judge }) => judge.count + messagesPerMove);
      await this.#changes.until(
        () => this.#receivers.every(({ judge }, index) => judge.count >= (goals[index] as number)),
        () => `subscribers get messages (${this.#receivers.map(({ judge }) => judge.count)} of ${goals})`,
      );
      this.#moveOne();
    }
  }

  /** Clients move until all nodes listen: a shard that gives a place back to its node may be amid a move. */
  async #comeBack(): Promise<void> {
    const { machines } = this.#world;
    const all = { listen: false };
    // The first client of a node must already be subject to the access rules.
    const opens = (each: number) => machines.listens(each).then(() => this.#configuration.staysClosed(each));
    const listening = Promise.all(machines.numbers.map(opens));
    const move = (): Promise<true | null> => {
      if (all.listen) return Promise.resolve(true);
      this.#moveOne();
      this.#moveOne();
      return Promise.resolve(null);
    };
    await Promise.all([
      listening.finally(() => (all.listen = true)),
      this.#changes.attempts(move, () => "nodes listen"),
    ]);
  }

  /** Resolves when a random number of the clients have sent their next CONNECT. */
  #moveAll(): Promise<void> {
    const moving = [...this.#receivers, ...this.#publishers].map(({ client }) => client).concat(this.#members);
    this.#streams.moveReader();
    let left = 1 + this.#world.random.below(moving.length);
    const { promise, resolve } = Promise.withResolvers<void>();
    for (const client of moving) {
      client.once("reconnect", () => client.once("packetsend", () => --left === 0 && resolve()));
      client.stream.destroy();
    }
    return promise;
  }

  /** One of the clients goes on at its next node. */
  #moveOne(): void {
    const moving = [...this.#receivers, ...this.#publishers].map(({ client }) => client).concat(this.#members);
    moving[this.#turns++ % moving.length]?.stream.destroy();
    if (this.#turns % 3 === 0) this.#streams.moveReader();
  }

  /** Everything that was acknowledged has come. */
  async #settle(): Promise<void> {
    const { machines } = this.#world;
    for (const publisher of this.#publishers) publisher.pause();
    const quiet = (): Promise<true | null> => Promise.resolve(this.#publishers.every((each) => each.isQuiet) || null);
    const waiting = (): string => this.#publishers.flatMap((each) => (each.isQuiet ? [] : each.topic)).join(", ");
    await this.#changes.attempts(quiet, () => `the last message is acknowledged (${waiting()})`);
    const published = new Map(this.#publishers.map(({ topic, acknowledged }) => [topic, acknowledged]));
    const all = new Map(published);
    for (const topic of this.#wills) all.set(topic, 1);
    const judges = [...this.#receivers.map(({ judge }) => judge), this.#away];
    const missing = (): string[] => [
      ...judges.flatMap((judge) => judge.missing(all)),
      ...this.#pool.missing(published),
    ];
    const faults = (): string[] => [...judges, this.#pool].flatMap((judge) => judge.faults);
    const arrival = (): string => `everything arrives (${[...missing(), ...faults().slice(0, 5)].join("; ")})`;
    const fetch = async (): Promise<true | null> => {
      const options = { clientId: "away", incomingStore: this.#awayStore };
      const away = await this.#visit(options, machines.numbers, this.#away);
      await this.#changes.until(() => missing().length === 0 || away.state === "closed", arrival);
      // On a busy machine a node can lose its lease at any time. Then its clients go on elsewhere, this one as well.
      if (away.state === "closed") return null;
      await away.client.endAsync();
      return true;
    };
    await this.#changes.attempts(fetch, arrival);
    if (faults().length > 0) throw new Error(faults().join("\n"));
  }

  /** Several clients with one name come at once, each to another node: one of them stays, and gets its messages. */
  async #race(round: number): Promise<void> {
    const { machines } = this.#world;
    const changes = this.#changes;
    let all: readonly Visit[] = [];
    const states = (): string => all.map(({ state }) => state).join(", ");
    const open = (): Visit[] => all.filter(({ state }) => state === "open");
    const attempt = async (): Promise<Visit | null> => {
      all = machines.numbers.map((machine) => {
        return new Visit(machines.endpointOf(machine), { clientId: "twin" }, changes);
      });
      const isOver = (): boolean => all.every(({ state }) => state !== "asking") && open().length <= 1;
      await changes.until(isOver, () => `one of the clients with one name stays (${states()})`);
      return open()[0] ?? null;
    };
    let winner = await changes.attempts(attempt, () => `a client with the name of others is taken (${states()})`);
    const publish = (): Promise<true | null> => {
      const { client } = this.#publishers[0] as Publisher;
      return client.publishAsync(`twin/${round}`, `${round}`, { qos: 1 }).then(
        () => true,
        // Refused: nobody has it.
        () => null,
      );
    };
    await changes.attempts(publish, () => "a message is taken");
    const copies = (): number => all.flatMap(({ texts }) => texts).filter((text) => text === `${round}`).length;
    const arrival = (): string => `the client that has stayed gets its message (${states()})`;
    const fetch = async (): Promise<true | null> => {
      await changes.until(() => copies() > 0 || winner.state === "closed", arrival);
      if (copies() > 0) return true;
      // Its node has lost its lease, as in `#settle`: it goes on elsewhere.
      winner = await this.#visit({ clientId: "twin" });
      all = [...all, winner];
      return null;
    };
    await changes.attempts(fetch, arrival);
    const others = open().filter((each) => each !== winner);
    if (copies() > 1 || others.length > 0) throw new Error(`${copies()} copies for one client (${states()})`);
    await winner.client.endAsync();
  }

  /** All nodes tell the same: the last retained message, and what is on their disks. */
  async #agree(): Promise<void> {
    const { machines } = this.#world;
    const publisher = this.#publishers.find(({ topic }) => topic === retainedTopic) as Publisher;
    const last = `${publisher.acknowledged - 1}`;
    const passing: IClientOptions = { clean: true, properties: { sessionExpiryInterval: 0 } };
    await Promise.all(
      machines.numbers.map(async (machine) => {
        const reader = await this.#visit({ ...passing, clientId: `reader-${machine}` }, [machine]);
        await reader.client.subscribeAsync(retainedTopic, { qos: 0 });
        const what = (): string => `node ${machine} has retained ${last} (${reader.texts.join(" ")})`;
        await this.#changes.until(() => reader.texts.at(-1) === last, what);
        await reader.client.endAsync();
      }),
    );
    let differences: readonly string[] = [];
    let comparisons = 0;
    const compare = async (): Promise<true | null> => {
      // Each replica sweeps ended sessions at its own pace, and a comparison pauses all nodes.
      await pause(systemClock, Math.min(comparisons++, 4) * sweepMilliseconds);
      differences = await faultsOnDisks(machines, machines.folderOf(0));
      return differences.length === 0 ? true : null;
    };
    await this.#changes.attempts(compare, () => `the disks of all nodes have the same (${differences.join("; ")})`);
  }

  /** Connects to one of these machines, or to any; the first one is chosen by chance. */
  #visit(
    options: IClientOptions,
    at: readonly number[] = this.#world.machines.numbers,
    judge: Judge | null = null,
  ): Promise<Visit> {
    const { machines, random } = this.#world;
    const endpoints = at.map((machine) => machines.endpointOf(machine));
    return visit(shuffled(endpoints, random), options, this.#changes, judge);
  }
}

/** The same, beginning with another one. */
function shuffled(endpoints: readonly Endpoint[], random: Random): readonly Endpoint[] {
  const first = random.below(endpoints.length);
  return [...endpoints.slice(first), ...endpoints.slice(0, first)];
}
