import { PublishFrame } from "../../../foundation/codec/mod.ts";
import { type Qos, topicName } from "../../../foundation/protocol/mod.ts";
import type { EventLog } from "../events/event-log.ts";
import {
  EventType,
  ForwardedContentKind,
  forwardedLayout,
  MessageBit,
  messageLayout as layout,
} from "../events/event-type.ts";
import { forwardedContent } from "../events/stored-event.ts";
import { LivePublication, type PublicationTopic } from "../publication.ts";
import type { StoreTime } from "../store-time.ts";

/** Receives the ordinary messages of an inbox: those for all subscribers that are addressed to this shard. */
export interface MessageReceiver {
  readonly topics: { find(bytes: Buffer, start: number, end: number): PublicationTopic };
  /** Decodes client identifiers and user names. */
  readonly names: { find(bytes: Buffer, start: number, end: number): string };
  /** Called before {@link deliver}, with the range of the entry's header. */
  begin(bytes: Buffer, start: number, end: number): void;
  /** Called after {@link deliver}, when the removal of the entry is recorded. */
  end(): void;
  /** @param publication valid only during the call; its topic comes from {@link topics} */
  deliver(publication: LivePublication, from: number): void;
}

/** Decodes ordinary `forwarded` events into one reused object. The events must have passed their checksum, if any. */
export class ForwardedReader {
  readonly #publication = new LivePublication({ name: topicName("-"), bytes: Buffer.from("-") });
  readonly #frame = new PublishFrame();
  readonly #receiver: MessageReceiver;
  readonly #shardIndex: number;
  readonly #time: StoreTime;
  /** The serial of the last message before a receiver could change it. */
  #serial = 0;

  constructor(receiver: MessageReceiver, shardIndex: number, time: StoreTime) {
    this.#receiver = receiver;
    this.#shardIndex = shardIndex;
    this.#time = time;
  }

  /** Delivers the event from `at` to `end`. Returns false, and does nothing, if it is not an ordinary message. */
  deliver(bytes: Buffer, at: number, end: number): boolean {
    const contentAt = forwardedContent(bytes, at, end);
    if (bytes[at] !== EventType.forwarded || bytes[contentAt] !== ForwardedContentKind.message) return false;
    let next = at + forwardedLayout.shardIndexes;
    while (next < contentAt && bytes.readUInt16BE(next) !== this.#shardIndex) next += 2;
    const messageAt = contentAt + 3 + bytes.readUInt16BE(contentAt + 1);
    if (next === contentAt || messageAt + layout.topic > end) return false;
    if (((bytes[messageAt] as number) & (MessageBit.renamed | MessageBit.author)) !== 0) return false;
    this.#receiver.begin(bytes, contentAt + 3, messageAt);
    this.#read(bytes, messageAt, end);
    this.#serial = this.#publication.serial;
    this.#receiver.deliver(this.#publication, bytes.readUInt16BE(at + forwardedLayout.from));
    return true;
  }

  /** Call after each delivery; see {@link MessageReceiver.end}. */
  end(): void {
    this.#receiver.end();
  }

  /** Returns the body that the log has recorded for the last message; 0 if there is none. */
  bodyIn(log: EventLog): number {
    return log.bodyOf(this.#publication, this.#serial);
  }

  #read(bytes: Buffer, at: number, end: number): void {
    const { topics, names } = this.#receiver;
    const frame = this.#frame;
    const bits = bytes[at] as number;
    const topicEnd = at + layout.topic + bytes.readUInt16BE(at + layout.topicLength);
    const publisherEnd = topicEnd + bytes.readUInt16BE(at + layout.publisherLength);
    const isNamed = (bits & MessageBit.named) !== 0;
    frame.bytes = bytes;
    frame.qos = (bits & MessageBit.qos) as Qos;
    frame.retain = (bits & MessageBit.retain) !== 0;
    frame.messageExpiryInterval = (bits & MessageBit.expires) === 0 ? -1 : bytes.readUInt32BE(at + layout.expiry);
    frame.aliasAt = -1;
    frame.expiryAt = -1;
    frame.propertiesStart = isNamed ? publisherEnd + 4 + bytes.readUInt32BE(publisherEnd) : publisherEnd;
    frame.propertiesEnd = frame.propertiesStart + bytes.readUInt32BE(at + layout.propertiesLength);
    frame.payloadStart = frame.propertiesEnd;
    frame.payloadEnd = end;
    const publication = this.#publication;
    const receivedAt = this.#time.monotonicOf(bytes.readUIntBE(at + layout.arrived, 6));
    const topic = topics.find(bytes, at + layout.topic, topicEnd);
    publication.fill(frame, topic, names.find(bytes, topicEnd, publisherEnd), receivedAt);
    if (isNamed) publication.userName = names.find(bytes, publisherEnd + 4, frame.propertiesStart);
    else if ((bits & MessageBit.anonymous) !== 0) publication.userName = "";
  }
}
