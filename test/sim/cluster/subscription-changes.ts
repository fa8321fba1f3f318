// The check "SUBACK and UNSUBACK apply on all nodes", with clients that act independently of the faults.
import { noProperties, type Packet } from "../../../src/foundation/protocol/mod.ts";
import { PersistentClient } from "../crash/crash-clients.ts";
import { SimulatedWire } from "./clients.ts";
import type { World } from "./faults.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** A clean session that stays on one node, where it can still publish when persistent sessions are refused. */
class LocalPublisher {
  readonly #node: SimulatedNode;
  readonly #onAccepted = new Map<number, () => void>();
  #wire: SimulatedWire | null = null;
  #isOnline = false;

  constructor(node: SimulatedNode) {
    this.#node = node;
  }

  /** Does nothing while the publisher has a connection. */
  connect(): void {
    const { run, index } = this.#node;
    const peer = this.#wire !== null || run?.life.isPaused !== false ? null : (run.listeners[0]?.connect() ?? null);
    if (run === null || peer === null) return;
    const onPacket = (packet: Packet): void => {
      if (packet.type === "connack") this.#isOnline = packet.reasonCode === 0;
      if (packet.type === "puback" && packet.reasonCode < 0x80) this.#onAccepted.get(packet.packetId)?.();
    };
    const onLost = (): void => void ([this.#wire, this.#isOnline] = [null, false]);
    this.#wire = new SimulatedWire(run, peer, { onPacket, onLost }, () => {});
    this.#wire.connect(`local-${index}`);
  }

  publish(topic: string, payload: string, onAccepted: () => void): void {
    if (this.#wire === null || !this.#isOnline) return;
    this.#onAccepted.set(this.#wire.publish(topic, payload, { qos: 1 }), onAccepted);
  }
}

/** Subscribes to new topics, and unsubscribes again. After each acknowledgement, every node publishes to the topic. */
class ChangingSubscriber extends PersistentClient {
  readonly #publishers: readonly LocalPublisher[];
  readonly #owed = new Set<string>();
  readonly #received = new Set<string>();
  /** The filters, by the packet identifier of their requests. */
  readonly #filters = new Map<number, string>();

  constructor(clientId: string, publishers: readonly LocalPublisher[]) {
    super(clientId, 100);
    this.#publishers = publishers;
  }

  get faults(): string[] {
    const missing = [...this.#owed].filter((text) => !this.#received.has(text));
    const unwanted = [...this.#received].filter((text) => text.includes("unsuback"));
    return [
      ...missing.map((text) => `${this.clientId}: "${text}" is missing`),
      ...unwanted.map((text) => `${this.clientId} has received "${text}"`),
    ];
  }

  subscribe(prefix: string): void {
    if (!this.online) return;
    const packetId = this.#filters.size + 1;
    const filter = prefix + this.#topicOf(packetId);
    this.#filters.set(packetId, filter);
    const entry = { filter, qos: 1, noLocal: false, retainAsPublished: false, retainHandling: 2 } as const;
    this.send({ type: "subscribe", packetId, entries: [entry], properties: noProperties });
  }

  protected override resume(): void {}

  protected override handle(packet: Packet): void {
    if (packet.type === "publish") {
      this.acknowledge("puback", packet.packetId);
      this.#receive(Buffer.from(packet.payload).toString());
    } else if ((packet.type === "suback" || packet.type === "unsuback") && (packet.reasonCodes[0] as number) < 0x80) {
      for (const [node, publisher] of this.#publishers.entries()) {
        const text = payloadOf(packet.packetId, packet.type, node);
        publisher.publish(this.#topicOf(packet.packetId), text, () => {
          if (packet.type === "suback") this.#owed.add(text);
        });
      }
    }
  }

  /** Unsubscribes when the messages of all nodes have arrived. */
  #receive(text: string): void {
    if (this.#received.has(text)) return;
    this.#received.add(text);
    const packetId = Number.parseInt(text);
    if (!this.#publishers.every((_, node) => this.#received.has(payloadOf(packetId, "suback", node)))) return;
    const filters = [this.#filters.get(packetId) as string];
    this.send({ type: "unsubscribe", packetId, filters, properties: noProperties });
  }

  /** The history's other subscribers do not match a topic that begins with "$". */
  #topicOf(packetId: number): string {
    return `$changes/${this.clientId}/${packetId}`;
  }
}

function payloadOf(packetId: number, after: "suback" | "unsuback", node: number): string {
  return `${packetId} after ${after} on node ${node}`;
}

/** Changes plain and shared subscriptions at random times. */
export class SubscriptionChanges {
  readonly #world: World;
  readonly #publishers: readonly LocalPublisher[];
  readonly #subscribers: readonly ChangingSubscriber[];

  constructor(world: World) {
    this.#world = world;
    this.#publishers = world.nodes.map((node) => new LocalPublisher(node));
    this.#subscribers = world.nodes.map(({ index }) => new ChangingSubscriber(`changing-${index}`, this.#publishers));
  }

  /** The history keeps these clients connected. */
  get clients(): readonly PersistentClient[] {
    return this.#subscribers;
  }

  get faults(): string[] {
    return this.#subscribers.flatMap(({ faults }) => faults);
  }

  start(isRunning: () => boolean): void {
    if (!isRunning()) return;
    const { timeline } = this.#world;
    for (const publisher of this.#publishers) publisher.connect();
    timeline.pick(this.#subscribers).subscribe(timeline.pick(["", "$share/group/"]));
    timeline.after(timeline.random.below(400), () => this.start(isRunning));
  }
}
