// MQTT 3.x cannot refuse a PUBLISH, and its clients resend only after a reconnect. A full store or queue can last for
// hours, so the connection keeps working, and is closed when the resend can succeed.
import { heapCost, MemoryUse } from "../../foundation/base/mod.ts";
import { localName, type TopicName } from "../../foundation/protocol/mod.ts";
import type { Topic } from "../router/mod.ts";
import { Publication } from "../../storage/store/mod.ts";
import { closeConnection, guarded } from "./close.ts";
import type { Connection } from "./connection.ts";
import { logUnacknowledged } from "./report-denial.ts";
import { pauseMilliseconds, pausePublisher, type PublishRefusal } from "./temporary-refusals.ts";

/** About 10,000 topics. Beyond this memory, a connection's messages are refused on all topics. */
const heapBytesMax = 8 * 1024 * 1024;

const checksPerRound = 1024;

/** Returns true while a message of this size would be refused, or a promise after which it can tell. */
export type RefusalCheck = (outline: Publication, topic: Topic) => boolean | Promise<void>;

/** The first refused message of a topic. */
interface Refused {
  readonly outline: Publication;
  readonly refusal: PublishRefusal;
  readonly persists: RefusalCheck;
}

/** The topics on which a 3.x client has to resend a message, so that no later QoS 1 or 2 message may be accepted. */
export class RefusedTopics {
  readonly #connection: Connection;
  /** In the order of their next check. */
  readonly #byTopic = new Map<TopicName, Refused>();
  #heapBytes = 0;
  /** Applies to all topics, once a topic could not be remembered. */
  #ofAll: PublishRefusal | null = null;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#checkLater();
  }

  add(publication: Publication, refusal: PublishRefusal, persists: RefusalCheck): void {
    const { memory } = this.#connection.context.statistics;
    const { name } = publication.topic;
    const bytes = heapCost.message + 2 * name.length;
    if (this.#byTopic.size === 0)
      logUnacknowledged(this.#connection, localName(name), refusal.reasonCode, refusal.reason);
    this.#byTopic.set(name, { outline: outlineOf(publication), refusal, persists });
    this.#heapBytes += bytes;
    memory.charge(bytes);
    const bytesMax = memory.hasRoom(MemoryUse.state) ? heapBytesMax : memory.allowanceBytes;
    if (this.#heapBytes > bytesMax) this.#ofAll = refusal;
  }

  /** Returns why a QoS 1 or 2 message has to be resent after the refused messages, or null. */
  refusalOf({ name }: Topic): PublishRefusal | null {
    const refusal = this.#byTopic.get(name)?.refusal ?? this.#ofAll;
    const first = this.#byTopic.values().next().value;
    if (refusal !== null || first === undefined || this.#persists(first) !== false) return refusal;
    // Other topics pass a refused message only while its cause lasts.
    pausePublisher(this.#connection, first.refusal);
    return first.refusal;
  }

  #persists({ outline, persists }: Refused): ReturnType<RefusalCheck> {
    return persists(outline, this.#connection.context.dependencies.router.topics.findName(outline.topic.name));
  }

  #checkLater(): void {
    const connection = this.#connection;
    const { loop } = connection.context.dependencies;
    loop.after(pauseMilliseconds, () => {
      if (connection.isOver) return connection.context.statistics.memory.charge(-this.#heapBytes);
      for (const [name, refused] of [...this.#byTopic].slice(0, checksPerRound)) {
        this.#byTopic.delete(name);
        this.#byTopic.set(name, refused);
        this.#check(refused);
      }
      return this.#checkLater();
    });
  }

  #check(refused: Refused): void {
    const connection = this.#connection;
    if (connection.isOver) return;
    connection.context.dependencies.loop.wake();
    guarded(connection, () => {
      const persists = this.#persists(refused);
      if (persists instanceof Promise) void persists.then(() => this.#check(refused));
      if (persists !== false) return;
      // Without their acknowledgements, the client would also resend the messages that were accepted.
      if (connection.acksWait) pausePublisher(connection, refused.refusal);
      else closeConnection(connection, refused.refusal.reasonCode, refused.refusal.reason);
    });
  }
}

const noBytes = Buffer.alloc(0);

/** Returns a message with the same topic, flags and size, but without content. It must never be sent. */
function outlineOf(publication: Publication): Publication {
  const { topic, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName } = publication;
  const propertiesEnd = publication.propertiesEnd - publication.propertiesStart;
  const payloadEnd = propertiesEnd + publication.payloadEnd - publication.payloadStart;
  const content = { payload: null, bytes: noBytes, propertiesStart: 0, propertiesEnd, payloadEnd };
  const head = { qos, retain, messageExpiryInterval, receivedAt, publisherId, userName };
  const outline = new Publication({ ...content, ...head, topic: { name: topic.name, bytes: Buffer.from(topic.name) } });
  outline.author = publication.author;
  return outline;
}
