// A correct MQTT client that performs the steps of a history, and records all packets in the trace.
import type { MemoryPeer } from "../../src/network/transport/mod.ts";
import { PacketReader } from "../kit/packet-reader.ts";
import * as packets from "../kit/packet-writer.ts";
import { prop, type Property } from "../kit/property-table.ts";
import { type ConnackPacket, type PublishPacket, type ServerPacket } from "../kit/server-packet.ts";
import { ServerRules } from "../kit/server-rules.ts";
import {
  type ClientStep,
  type ConnectStep,
  type Content,
  groups,
  identifierOf,
  legacyClient,
  relayClient,
} from "./history.ts";
import type { Connection, Delivery, Message, SubscriptionChange, Trace } from "./trace.ts";

const smallPacketBytes = 200;

/** The client's half of a session, by packet identifier. */
interface SessionState {
  lastPacketId: number;
  /** Own messages whose exchange is not complete. */
  readonly sent: Map<number, Message>;
  /** QoS 2 messages that wait for PUBREL. */
  readonly received: Map<number, Message | null>;
}

/** One connection of a client. */
export class ScriptedClient {
  readonly connection: Connection;
  /** True once the broker has closed its direction. */
  isClosed = false;
  readonly #trace: Trace;
  readonly #peer: MemoryPeer;
  readonly #version: packets.Version;
  readonly #will: Message | null;
  readonly #changes = new Map<number, SubscriptionChange>();
  readonly #unacknowledged: Delivery[] = [];
  readonly #inflight = new Set<number>();
  /** The messages that wait for room in the client's window. */
  readonly unsent: Content[] = [];
  #session: SessionState;
  #output: Buffer[] = [];

  /** Sends CONNECT. `previous` is the client's last connection. */
  constructor(options: ConnectStep, peer: MemoryPeer, trace: Trace, previous?: ScriptedClient) {
    const { client: clientId, will, cleanStart = false } = options;
    const version = (this.#version = clientId === legacyClient ? 4 : 5);
    this.#trace = trace;
    this.#peer = peer;
    this.#session = previous === undefined ? newSession() : previous.#session;
    // [MQTT-3.1.2-4] The client cannot rely on Session Present, because it may miss the CONNACK of its new session.
    if (cleanStart || (previous !== undefined && endsItsSession(previous.connection))) this.#session.sent.clear();
    const openedAt = trace.record(`${clientId} > connect`);
    const slow = options.slow === true ? [{ from: openedAt, to: Infinity }] : [];
    const pending = { acceptedAt: Infinity, sessionPresent: false, leftAt: Infinity, end: null };
    this.connection = { options, openedAt, slow, ...pending };
    trace.connections.push(this.connection);
    this.#will = will === undefined ? null : this.#newMessage(will, Infinity);
    const [reader, rules] = [new PacketReader(version), new ServerRules(version)];
    peer.onBytes = (bytes) => {
      for (const packet of reader.push(bytes)) {
        rules.check(packet);
        this.#receive(packet);
      }
      this.#fillWindow();
      this.flush();
    };
    peer.onClosed = () => {
      this.isClosed = true;
      this.leave("closed by broker");
      peer.end();
    };
    const properties = present([
      [prop.sessionExpiryInterval, options.expirySeconds],
      [prop.receiveMaximum, options.receiveMaximum],
      [prop.maximumPacketSize, options.smallPackets === true ? smallPacketBytes : undefined],
    ]);
    const willFields = this.#will !== null && { will: fieldsOf(this.#will, will?.delaySeconds) };
    peer.send(packets.connect({ version, clientId, cleanStart, properties, ...willFields }));
  }

  get state(): "connecting" | "connected" | "offline" {
    if (this.connection.end !== null) return "offline";
    return this.connection.acceptedAt === Infinity ? "connecting" : "connected";
  }

  /** Sends the packets of the steps since the last call in one write. */
  flush(): void {
    if (this.#output.length > 0 && this.state !== "offline") this.#peer.send(Buffer.concat(this.#output));
    this.#output = [];
  }

  /** Stops sending. Packets that the broker still writes are recorded. */
  leave(end: NonNullable<Connection["end"]>): void {
    if (this.state === "offline") return;
    this.flush();
    this.connection.end = end;
    this.connection.leftAt = this.#record(`ends: ${end}`);
    if (this.#will !== null) this.#will.sentAt = this.connection.leftAt;
  }

  /** Ignores all further packets, and keeps the connection open until the broker closes it. */
  stopRecording(): void {
    this.#peer.onBytes = () => {};
    this.#peer.onClosed = () => this.#peer.end();
  }

  perform(step: ClientStep): void {
    const slow = this.connection.slow.find(({ to }) => to === Infinity);
    switch (step.do) {
      case "publish":
        this.unsent.push(step);
        return this.#fillWindow();
      case "subscribe":
      case "unsubscribe":
        return this.#change(step.filter, step.do === "subscribe" ? step : null);
      case "acknowledge":
        return this.#acknowledge(1);
      case "hang":
        if (slow === undefined) this.connection.slow.push({ from: this.#record("hangs"), to: Infinity });
        return undefined;
      case "resume":
        if (slow !== undefined) slow.to = this.#record("resumes");
        return this.#acknowledge(Infinity);
      default:
        if (step.do === "disconnect") this.#output.push(packets.disconnect());
        this.leave(step.do);
        return step.do === "reset" ? this.#peer.destroy() : this.#peer.end();
    }
  }

  #record(text: string): number {
    return this.#trace.record(`${this.connection.options.client} ${text}`);
  }

  #violate(rule: string, detail: string): void {
    this.#trace.violations.push({ rule, detail: `${this.connection.options.client} ${detail}` });
  }

  #newMessage(content: Content, sentAt: number): Message {
    const { connection } = this;
    const message = {
      id: this.#trace.messages.length,
      connection,
      isWill: content === connection.options.will,
      sentAt,
      resentAt: null,
      acknowledgedAt: Infinity,
      refusedAt: Infinity,
      ...content,
    };
    this.#trace.messages.push(message);
    return message;
  }

  #fillWindow(): void {
    const { window = Infinity } = this.connection.options;
    while (this.state === "connected" && this.unsent.length > 0 && this.#session.sent.size < window)
      this.#publish(this.unsent.shift() as Content);
  }

  #publish(content: Content): void {
    const sentAt = this.#record(`> m${this.#trace.messages.length} ${content.topic} q${content.qos}`);
    const message = this.#newMessage(content, sentAt);
    const identified = content.qos > 0 && { packetId: ++this.#session.lastPacketId };
    if (identified !== false) this.#session.sent.set(identified.packetId, message);
    this.#output.push(packets.publish({ version: this.#version, ...fieldsOf(message), ...identified }));
  }

  #change(filter: string, options: SubscriptionChange["options"]): void {
    const { connection } = this;
    const sentAt = this.#record(`> ${options === null ? "unsubscribe" : "subscribe"} ${filter}`);
    const change = { connection, filter, options, sentAt, acknowledgedAt: Infinity, isRefused: false };
    const header = { version: this.#version, packetId: ++this.#session.lastPacketId };
    this.#changes.set(header.packetId, change);
    this.#trace.changes.push(change);
    const own = options?.isIdentified === true ? identifierOf(filter) : undefined;
    const properties = present([[prop.subscriptionIdentifier, groups.indexOf(filter) + 1 || own]]);
    const relayed = connection.options.client === relayClient && { retainAsPublished: true, retainHandling: 2 };
    if (options === null) this.#output.push(packets.unsubscribe({ ...header, filters: [filter] }));
    else this.#output.push(packets.subscribe({ ...header, filters: [{ ...options, ...relayed }], properties }));
  }

  #acknowledge(count: number): void {
    for (const delivery of this.#unacknowledged.splice(0, count)) {
      const { packetId } = delivery;
      delivery.acknowledgedAt = this.#record(`> ack #${packetId}`);
      if (delivery.qos === 1) this.#inflight.delete(packetId);
      this.#output.push(delivery.qos === 1 ? packets.puback(packetId) : packets.pubrec(packetId));
    }
  }

  #receive(packet: ServerPacket): void {
    const { sent, received } = this.#session;
    if (packet.type === "connack") this.#onConnack(packet);
    else if (packet.type === "publish") this.#onPublish(packet);
    else if (packet.type === "pubcomp") sent.delete(packet.packetId);
    else if (packet.type === "disconnect") this.#record(`< disconnect 0x${packet.reasonCode.toString(16)}`);
    else if (packet.type === "pubrel") {
      this.#record(`< pubrel #${packet.packetId}`);
      received.delete(packet.packetId);
      this.#inflight.delete(packet.packetId);
      this.#output.push(packets.pubcomp(packet.packetId));
    } else if (packet.type === "suback" || packet.type === "unsuback") {
      const change = this.#changes.get(packet.packetId) as SubscriptionChange;
      change.acknowledgedAt = this.#record(`< ${packet.type} ${change.filter} ${packet.reasonCodes.join()}`);
      change.isRefused = packet.reasonCodes.some((code) => code >= 0x80);
    } else if (packet.type === "puback" || packet.type === "pubrec") {
      const message = sent.get(packet.packetId);
      if (message === undefined) return;
      const isRefused = packet.reasonCode >= 0x80;
      const at = this.#record(`< ${packet.type} m${message.id} 0x${packet.reasonCode.toString(16)}`);
      message[isRefused ? "refusedAt" : "acknowledgedAt"] = at;
      if (isRefused || packet.type === "puback") sent.delete(packet.packetId);
      else this.#output.push(packets.pubrel(packet.packetId));
    }
  }

  #onConnack({ reasonCode, sessionPresent }: ConnackPacket): void {
    const at = this.#record(`< connack 0x${reasonCode.toString(16)}${sessionPresent ? " present" : ""}`);
    if (reasonCode !== 0) return;
    this.connection.acceptedAt = at;
    this.connection.sessionPresent = sessionPresent;
    if (!sessionPresent) this.#session = newSession();
    // Without a window, QoS 1 messages are not repeated, so that every duplicate is the broker's.
    for (const [packetId, message] of this.#session.sent) {
      if (message.acknowledgedAt < Infinity) this.#output.push(packets.pubrel(packetId));
      else if (message.qos === 1 && this.connection.options.window === undefined) this.#session.sent.delete(packetId);
      else {
        message.resentAt = this.#record(`> m${message.id} dup`);
        message.firstResentAt ??= message.resentAt;
        this.#output.push(packets.publish({ version: this.#version, ...fieldsOf(message), packetId, dup: true }));
      }
    }
  }

  #onPublish(packet: PublishPacket): void {
    const { connection } = this;
    const { topic, qos, dup, retain: hasRetainFlag, packetId, payload } = packet;
    const retain = hasRetainFlag && connection.options.client !== relayClient;
    const identifiers = packet.properties.flatMap(([id, value]) =>
      id === prop.subscriptionIdentifier ? [Number(value)] : [],
    );
    const { received } = this.#session;
    const message = this.#trace.messageOf(payload);
    const group = groups[(identifiers[0] ?? 0) - 1] ?? null;
    const marks = `${dup ? " dup" : ""}${retain ? " retain" : ""}${group === null ? "" : ` ${group}`}`;
    const at = this.#record(`< m${message?.id ?? "-"} q${qos} #${packetId}${marks}`);
    const isRecognized = qos === 2 && received.has(packetId);
    const acknowledgedAt = qos === 0 ? at : Infinity;
    const header = { topic, qos, packetId, dup, retain, hasRetainFlag, identifiers };
    const delivery = { connection, message, group, ...header, isRecognized, at, acknowledgedAt };
    this.#trace.deliveries.push(delivery);
    if (payload.length > 0 && (message?.topic !== topic || payload.toString() !== payloadOf(message)))
      this.#violate("corrupt", `got a message on ${topic} that nobody published`);
    if (qos === 0) return;
    if (this.#inflight.has(packetId) || (isRecognized && received.get(packetId) !== message))
      this.#violate("packet-id", `got packet identifier ${packetId}, which is in use`);
    if (this.#inflight.add(packetId).size > (connection.options.receiveMaximum ?? Infinity))
      this.#violate("receive-maximum", `has ${this.#inflight.size} messages in flight`);
    if (qos === 2) received.set(packetId, message);
    this.#unacknowledged.push(delivery);
    if (this.state === "connected" && connection.slow.at(-1)?.to !== Infinity) this.#acknowledge(1);
  }
}

/** True if the connection has begun a session that ends with it (MQTT 5.0 section 3.1.2.11.2). */
function endsItsSession({ options, acceptedAt, sessionPresent }: Connection): boolean {
  return options.expirySeconds === 0 && acceptedAt < Infinity && !sessionPresent;
}

function newSession(): SessionState {
  return { lastPacketId: 0, sent: new Map(), received: new Map() };
}

function present(properties: readonly [number, number | undefined][]): Property[] {
  return properties.filter((each): each is [number, number] => each[1] !== undefined);
}

function payloadOf({ id, size }: Message): string {
  return size === "empty" ? "" : String(id).padEnd(size === "large" ? smallPacketBytes : 4, ".");
}

function fieldsOf(message: Message, willDelaySeconds?: number): packets.WillFields {
  const properties = present([
    [prop.messageExpiryInterval, message.expirySeconds],
    [prop.willDelayInterval, willDelaySeconds],
  ]);
  const { topic, qos, retain = false } = message;
  return { topic, qos, retain, payload: payloadOf(message), properties };
}
