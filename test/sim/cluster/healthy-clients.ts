import type { ConnectPacket, Packet, TopicName } from "../../../src/foundation/protocol/mod.ts";
import { inWords } from "../../fixtures/shard/memory-client.ts";
import { SimulatedWire } from "./clients.ts";
import type { FaultName, World } from "./faults.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** Faults that affect one node only, and therefore must not affect the clients of the other nodes. */
export const singleNodeFaults: readonly FaultName[] = ["pause", "kill", "power", "cut-off"];

/** Milliseconds in which a client of a healthy node must be connected. */
const connectMilliseconds = { clean: 1000, persistent: 3000 } as const;

/** The session outlasts the check, and has expired before the history counts the stored sessions. */
const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 20 } } as const;

/** A connection, with summaries of the packets that it has received. */
interface Probe {
  readonly wire: SimulatedWire;
  readonly received: string[];
}

/** Checks that clients of healthy nodes stay connected, can connect and lose no message while another node fails. */
export class HealthyClients {
  readonly #world: World;
  readonly #victim: SimulatedNode;
  readonly #healthy: readonly [SimulatedNode, SimulatedNode];
  /** Makes identifiers and topics unique. Topics begin with "$", which the history's subscribers do not match. */
  readonly #name: string;
  readonly #residents: Probe[] = [];
  #publisher: Probe | null = null;

  constructor(world: World, victim: SimulatedNode) {
    this.#world = world;
    this.#victim = victim;
    this.#healthy = world.nodes.filter((node) => node !== victim) as [SimulatedNode, SimulatedNode];
    this.#name = `probe-${Math.floor(world.timeline.now)}`;
  }

  /** Connects the clients that exist before the fault. */
  async prepare(): Promise<void> {
    const [one, other] = this.#healthy;
    this.#residents.push(await this.#connect(one, "resident", persistent), await this.#connect(other, "guest"));
    this.#publisher = await this.#connect(this.#victim, "publisher");
    const will = {
      topic: this.#status,
      payload: Buffer.from("offline"),
      qos: 1,
      retain: true,
      properties: {},
    } as const;
    await this.#connect(this.#victim, "device", { will, keepAlive: 0 });
    await this.#world.timeline.run(200);
  }

  get #status(): string {
    return `$probe/${this.#name}/status`;
  }

  /** Call when the fault has begun. @throws Error a client of a healthy node was affected */
  async check(): Promise<void> {
    const { timeline } = this.#world;
    const [one, other] = this.#healthy;
    const device = await this.#connect(one, "device");
    device.wire.publish(this.#status, "online", { qos: 1, retain: true });
    const first = await this.#connect(one, "mover", persistent);
    const topic = `$probe/${this.#name}/data`;
    const guest = this.#residents[1] as Probe;
    for (const { wire } of [guest, first]) wire.subscribe(topic);
    await this.#until(() => guest.received.length > 1, 1500, "a subscription is confirmed");
    await this.#connect(one, "mover", persistent, "connack present");
    const moved = await this.#connect(other, "mover", persistent, "connack present");
    // A persistent session gets its SUBACK only when the failed node has responded or has been evicted.
    moved.wire.subscribe(topic);
    // A paused node reads this message when it resumes, possibly before it learns of the subscription.
    const publisher = this.#publisher as Probe;
    publisher.wire.publish(topic, "late", { qos: 1 });
    await this.#until(
      () => publisher.received.length > 1 || !publisher.wire.isHeld || this.#isEvicted,
      10_000,
      "PUBACK",
    );
    if (publisher.received[1] === "puback #1") {
      await this.#until(() => moved.received.some((text) => text.startsWith("late")), 10_000, "the message arrives");
    } else if (publisher.received[1]?.endsWith("0x10") === true) {
      throw new Error("a resumed node has accepted a message without knowing its subscriber");
    }
    const isConfirmed = (): boolean => moved.received.some((text) => text.startsWith("suback"));
    await this.#until(isConfirmed, 5000, "the subscription of a persistent session is confirmed");
    await timeline.run(1000);
    this.#checkStatus(one);
    const all = [...this.#residents, device, moved];
    if (all.some(({ wire }) => !wire.isHeld)) throw new Error("a client of a healthy node was disconnected");
    for (const { wire } of [...all, publisher]) {
      wire.send({ type: "disconnect", reasonCode: 0, properties: { sessionExpiryInterval: 0 } });
    }
  }

  get #isEvicted(): boolean {
    const { run } = this.#victim;
    return run === null || !this.#world.etcd.isRenewed(run.name);
  }

  #checkStatus({ run }: SimulatedNode): void {
    const retained = run?.shards.get(run.homeSlots[0] ?? 0)?.shard.retained.get(this.#status as TopicName);
    const status = Buffer.from(retained?.payload ?? []).toString();
    if (status !== "online") throw new Error(`the retained status of a reconnected client is "${status}"`);
  }

  async #connect(
    { run }: SimulatedNode,
    role: string,
    change: Partial<ConnectPacket> = {},
    expected = "connack",
  ): Promise<Probe> {
    const peer = run === null || run.listeners.length === 0 ? null : this.#world.timeline.pick(run.listeners).connect();
    if (run === null || peer === null) throw new Error("a healthy node does not listen");
    const clientId = `${this.#name}-${role}`;
    const received: string[] = [];
    const handler = { onPacket: (packet: Packet) => void received.push(inWords(packet)), onLost: () => {} };
    const wire = new SimulatedWire(run, peer, handler, (text) =>
      this.#world.note(`${clientId} at ${run.name} ${text}`),
    );
    wire.connect(clientId, change);
    const limit = connectMilliseconds[change.cleanStart === false ? "persistent" : "clean"];
    await this.#until(() => received.length > 0, limit, `${clientId} connects to node ${run.name}`);
    if (received[0] !== expected) throw new Error(`${clientId} gets "${received[0]}" from node ${run.name}`);
    return { wire, received };
  }

  async #until(isDone: () => boolean, milliseconds: number, what: string): Promise<void> {
    const { timeline } = this.#world;
    for (const end = timeline.now + milliseconds; !isDone(); await timeline.run(10)) {
      if (timeline.now > end) throw new Error(`not within ${milliseconds} ms: ${what}`);
    }
  }
}
