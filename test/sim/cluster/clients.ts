import { noProperties, type Packet, type PublishPacket, ReasonCode } from "../../../src/foundation/protocol/mod.ts";
import { inWords, MemoryClient } from "../../fixtures/shard/memory-client.ts";
import type { MemoryPeer } from "../../../src/network/transport/mod.ts";
import type { NumberedMessage } from "../../system/cluster/history/judge.ts";
import { PersistentClient, type Wire } from "../crash/crash-clients.ts";
import type { PacketHandler } from "../crash/wire-client.ts";
import type { NodeRun } from "./simulated-node.ts";
import { Lane, Life } from "../../fixtures/base/timeline.ts";

/** Messages that a publisher has under way at most. */
const window = 6;

/** The PUBLISH packets that a node has sent after its eviction. */
const sentAfterEviction = new WeakSet<PublishPacket>();

/** A client's connection to a node: packets take their time, and those under way are lost with it. */
export class SimulatedWire extends MemoryClient implements Wire {
  /** True until the node has closed it, or ended. */
  isHeld = true;
  readonly #run: NodeRun;
  readonly #life: Life;
  readonly #toNode: Lane;
  readonly #toClient: Lane;
  readonly #note: (text: string) => void;
  /** Null: the client does not listen any more. */
  #handler: PacketHandler | null;
  #isTakenOver = false;

  constructor(run: NodeRun, peer: MemoryPeer, handler: PacketHandler, note: (text: string) => void) {
    super(peer);
    this.#run = run;
    this.#life = run.life;
    this.#toNode = new Lane(run.life);
    this.#toClient = new Lane(new Life(run.life.timeline, 0));
    this.#handler = handler;
    this.#note = note;
    const close = (): void => {
      this.isHeld = false;
      this.#toNode.send(1, () => peer.end());
      this.#toClient.send(1, () => this.abandon());
    };
    peer.onClosed = close;
    run.onEnd.push(close);
  }

  override onFrame(first: number, bytes: Buffer, start: number, end: number): boolean {
    super.onFrame(first, bytes, start, end);
    for (const packet of this.take()) {
      if (packet.type === "publish" && this.#run.isEvicted) sentAfterEviction.add(packet);
      this.#isTakenOver ||= packet.type === "disconnect" && packet.reasonCode === ReasonCode.sessionTakenOver;
      this.#toClient.send(this.#life.timeline.delay(0.5), () => {
        if (this.#handler !== null) this.#note(`gets ${described(packet)}`);
        // A node that lets a client in only to say that it has connected elsewhere since does not know of its session.
        // It says "present" so that the client keeps its own side, which promises nothing to one that never had any.
        if (packet.type === "connack" && packet.sessionPresent && this.#isTakenOver) return;
        this.#handler?.onPacket(packet);
      });
    }
    return true;
  }

  override send(packet: Packet): void {
    if (this.#handler === null) return;
    this.#note(`sends ${described(packet)}`);
    this.#toNode.send(this.#life.timeline.delay(0.5), () => super.send(packet));
  }

  cut(): void {
    this.#toNode.send(this.#life.timeline.delay(0.5), () => this.peer.destroy());
    this.abandon();
  }

  /** The client lets go of it, and the node does not notice. */
  abandon(): void {
    const handler = this.#handler;
    this.#handler = null;
    if (handler !== null) this.#note("is without a connection");
    handler?.onLost();
  }
}

function described(packet: Packet): string {
  return packet.type === "publish" ? `${packet.topic} ${inWords(packet)}` : inWords(packet);
}

/** A message, and what its publisher has heard of it. */
export interface Sent {
  readonly packet: PublishPacket;
  readonly at: number;
  /** `open` until the node has answered. */
  state: "open" | "acknowledged" | "refused";
  answeredAt: number;
  /** True if it was sent more than once: a node may have taken it without a word. */
  isRepeated: boolean;
}

/** Publishes numbered messages, several at a time. What a node refuses is not sent again. */
export class Publisher extends PersistentClient {
  readonly sent: Sent[] = [];
  /** Not acknowledged to the end, by their packet identifiers. */
  readonly #open = new Map<number, Sent>();
  readonly #now: () => number;

  constructor(clientId: string, now: () => number) {
    super(clientId, 100);
    this.#now = now;
  }

  get isQuiet(): boolean {
    return this.#open.size === 0;
  }

  publish(message: Pick<PublishPacket, "topic" | "qos" | "retain">, text?: string): void {
    if (!this.online || this.#open.size === window) return;
    // Few identifiers, so that one which a node wrongly remembers comes again soon.
    let packetId = 1;
    while (this.#open.has(packetId)) packetId++;
    // The log refers to a large body in its inbox instead of repeating it.
    const padding = " ".repeat(this.sent.length % 3 === 0 ? 600 : 0);
    const payload = Buffer.from(text ?? `${this.clientId} ${this.sent.length}${padding}`);
    const packet = { type: "publish", ...message, payload, dup: false, packetId, properties: noProperties } as const;
    const sent: Sent = { packet, at: this.#now(), state: "open", answeredAt: Infinity, isRepeated: false };
    this.sent.push(sent);
    this.#open.set(packetId, sent);
    this.send(packet);
  }

  protected override resume(): void {
    for (const [packetId, sent] of this.#open) {
      sent.isRepeated ||= sent.state === "open";
      if (sent.state === "open") this.send({ ...sent.packet, dup: true });
      else this.acknowledge("pubrel", packetId);
    }
  }

  protected override handle(packet: Packet): void {
    if (packet.type !== "puback" && packet.type !== "pubrec" && packet.type !== "pubcomp") return;
    const sent = this.#open.get(packet.packetId);
    if (sent === undefined) throw new Error(`${this.clientId} gets ${inWords(packet)}, for which nothing waits`);
    if (packet.type !== "pubcomp") {
      sent.state = packet.reasonCode < 0x80 ? "acknowledged" : "refused";
      sent.answeredAt = this.#now();
    }
    if (packet.type === "pubrec" && sent.state === "acknowledged") this.acknowledge("pubrel", packet.packetId);
    else this.#open.delete(packet.packetId);
  }
}

/** A message as it has come, with the publisher in front of the topic. */
export interface Received extends NumberedMessage {
  readonly publisher: string;
  /** True if the subscriber's node was already evicted when it sent the message. */
  readonly isFromEvictedNode: boolean;
}

/** Subscribes to a filter, and notes what an application would be given. */
export class Subscriber extends PersistentClient {
  readonly received: Received[] = [];
  /** When a node has confirmed the subscription. */
  subscribedAt: number = Infinity;
  readonly filter: string;
  /** QoS 2 identifiers that were received and not released. */
  readonly #held = new Set<number>();
  #wants = false;
  readonly #now: () => number;

  constructor(clientId: string, terms: { readonly filter: string; readonly window: number }, now: () => number) {
    super(clientId, terms.window);
    this.filter = terms.filter;
    this.#now = now;
  }

  /** Subscribes now, or as soon as it is let in. */
  subscribe(): void {
    if (this.#wants) return;
    this.#wants = true;
    if (this.online) this.resume();
  }

  protected override resume(): void {
    if (!this.#wants || this.subscribedAt < Infinity) return;
    const entry = { filter: this.filter, qos: 2, noLocal: false, retainAsPublished: false, retainHandling: 2 } as const;
    this.send({ type: "subscribe", packetId: 1, entries: [entry], properties: noProperties });
  }

  protected override handle(packet: Packet): void {
    if (packet.type === "suback" && packet.reasonCodes[0] === 2) this.subscribedAt = this.#now();
    else if (packet.type === "suback") this.cut();
    else if (packet.type === "publish") this.#note(packet);
    else if (packet.type === "pubrel") {
      this.#held.delete(packet.packetId);
      this.acknowledge("pubcomp", packet.packetId);
    }
  }

  #note(packet: PublishPacket): void {
    const { topic, payload, qos, packetId } = packet;
    if (qos < 2 || !this.#held.has(packetId)) {
      const [publisher = "", number] = Buffer.from(payload).toString().split(" ");
      const how = ` at ${this.#now().toFixed(3)}`;
      const isFromEvictedNode = sentAfterEviction.has(packet);
      this.received.push({ publisher, topic, number: Number(number), qos, how, isFromEvictedNode });
    }
    if (qos === 2) this.#held.add(packetId);
    if (qos > 0) this.acknowledge(qos === 2 ? "pubrec" : "puback", packetId);
  }
}
