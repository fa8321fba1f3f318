// Sends the PUBLISH packets of one connection. The library copies each packet for a retransmission that a flow never
// uses, which costs more than the rest of a bridge. The library is therefore used only for the handshake of QoS 2.
import type { IClientPublishOptions, MqttClient, Packet } from "mqtt";
import { encodePublish, publishParts, publishSize } from "../../../foundation/codec/mod.ts";
import type { Properties, ProtocolVersion, Qos } from "../../../foundation/protocol/mod.ts";

/** A PUBLISH that is ready to send. */
export interface Outgoing {
  readonly topic: string;
  readonly payload: Buffer;
  readonly qos: Qos;
  readonly retain: boolean;
  /** They are omitted before MQTT 5.0. */
  readonly properties: Readonly<Properties>;
}

/** The broker's response to a PUBLISH. At QoS 0, the code is 0 as soon as the packet is written. */
export type Response = { readonly code: number; readonly reasonString: string } | "lost";

/** Only `lost` may be reported before `publish` returns. If the connection closes, there may be no call. */
export type OnResponse = (response: Response) => void;

const success: Response = { code: 0, reasonString: "" };

const chunkBytes = 64 * 1024;

/** Publishes on a connected client. The packets of one turn share a system call. */
export class LinkPublisher {
  readonly #client: MqttClient;
  readonly #version: ProtocolVersion;
  /** The QoS 1 messages in flight, by packet identifier. */
  readonly #inflight = new Map<number, OnResponse>();
  /** The QoS 0 messages of this turn. Null unless a write is scheduled. */
  #unconfirmed: OnResponse[] | null = null;
  /** Its unwritten packets are between the two offsets. The stream may still read the bytes before them. */
  #chunk = Buffer.alloc(0);
  #start = 0;
  #end = 0;

  constructor(client: MqttClient) {
    this.#client = client;
    this.#version = client.options.protocolVersion ?? 4;
    client.on("packetreceive", (packet) => {
      if (packet.cmd !== "puback") return;
      const { messageId = 0 } = packet;
      const onResponse = this.#inflight.get(messageId);
      if (onResponse === undefined) return;
      this.#inflight.delete(messageId);
      client.messageIdProvider.deallocate(messageId);
      onResponse(responseOf(packet));
    });
  }

  /** Packets are sent in the order of the calls. The caller keeps within the in-flight limit. */
  publish(outgoing: Outgoing, onResponse: OnResponse): void {
    const { topic, payload, qos, retain, properties } = outgoing;
    const { stream, messageIdProvider: ids } = this.#client;
    if (!stream.writable) return;
    if (qos === 2) return this.#publishWithLibrary(outgoing, onResponse);
    const packetId = qos === 0 ? 0 : (ids.allocate() as number);
    const packet = { type: "publish", topic, payload, qos, retain, dup: false, packetId, properties } as const;
    const [head, body] = publishParts(packet, this.#version);
    const size = publishSize(head, body);
    if (this.#end + size > this.#chunk.length) {
      this.#write();
      [this.#chunk, this.#start, this.#end] = [Buffer.allocUnsafeSlow(Math.max(size, chunkBytes)), 0, 0];
    }
    this.#end = encodePublish(this.#chunk, this.#end, head, body);
    const unconfirmed = (this.#unconfirmed ??= this.#writeLater());
    if (qos === 0) unconfirmed.push(onResponse);
    else this.#inflight.set(packetId, onResponse);
  }

  #writeLater(): OnResponse[] {
    const unconfirmed: OnResponse[] = [];
    void Promise.resolve().then(() => {
      this.#unconfirmed = null;
      this.#write();
      for (const onResponse of unconfirmed) onResponse(success);
    });
    return unconfirmed;
  }

  #write(): void {
    const { stream } = this.#client;
    if (this.#end > this.#start && stream.writable) stream.write(this.#chunk.subarray(this.#start, this.#end));
    this.#start = this.#end;
    // A large packet has its own chunk, which an idle connection must not keep.
    if (this.#chunk.length > chunkBytes) [this.#chunk, this.#start, this.#end] = [Buffer.alloc(0), 0, 0];
  }

  #publishWithLibrary({ topic, payload, qos, retain, properties }: Outgoing, onResponse: OnResponse): void {
    this.#write();
    const options = { qos, retain, ...(this.#version === 5 && { properties: libraryProperties(properties) }) };
    this.#client.publish(topic, payload, options, (error, packet) => {
      const rejection = packet?.cmd === "pubrec" || packet?.cmd === "pubcomp" ? responseOf(packet) : "lost";
      onResponse(error instanceof Error ? rejection : success);
    });
  }
}

function responseOf({ reasonCode = 0, properties }: Packet & { cmd: "puback" | "pubrec" | "pubcomp" }): Response {
  return reasonCode === 0 ? success : { code: reasonCode, reasonString: properties?.reasonString ?? "" };
}

function libraryProperties(properties: Readonly<Properties>): NonNullable<IClientPublishOptions["properties"]> {
  const { messageExpiryInterval, payloadFormatIndicator, correlationData, contentType, responseTopic } = properties;
  return {
    userProperties: grouped(properties.userProperties ?? []),
    ...(messageExpiryInterval === undefined ? {} : { messageExpiryInterval }),
    ...(payloadFormatIndicator === undefined ? {} : { payloadFormatIndicator: payloadFormatIndicator === 1 }),
    ...(correlationData === undefined ? {} : { correlationData: Buffer.from(correlationData) }),
    ...(contentType === undefined ? {} : { contentType }),
    ...(responseTopic === undefined ? {} : { responseTopic }),
  };
}

/** MQTT.js represents a repeated user property as an array. */
function grouped(properties: readonly (readonly [string, string])[]): Record<string, string | string[]> {
  const result: Record<string, string | string[]> = Object.create(null) as Record<string, string | string[]>;
  for (const [name, value] of properties) {
    const known = result[name];
    result[name] = known === undefined ? value : [...[known].flat(), value];
  }
  return result;
}
