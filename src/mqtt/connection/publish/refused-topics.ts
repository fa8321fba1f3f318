// MQTT 3.x cannot refuse a PUBLISH, and its clients resend only after a reconnect. A full store or queue can last for
// hours, so the connection keeps working, and is closed when all resends can succeed. An earlier close would
// stop MQTT.js, which sends nothing new until its resends are acknowledged.
import { heapCost, MemoryUse } from "../../../foundation/base/mod.ts";
import { localName, type TopicName } from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { guarded } from "../close.ts";
import { type ClientProblem, shown } from "../client-problems.ts";
import type { Connection } from "../connection.ts";
import { logUnacknowledged } from "../access/report-denial.ts";
import { closeForResend, pauseMilliseconds, pausePublisher, type PublishRefusal } from "./temporary-refusals.ts";

/** About 10,000 topics. Beyond this memory, a connection's messages are refused on all topics. */
const heapBytesMax = 8 * 1024 * 1024;

/** Returns true while a message of this size would be refused, or a promise after which it can tell. */
export type RefusalCheck = (outline: Publication, topic: Topic) => boolean | Promise<void>;

/** The first refused message of a topic. */
interface Refused {
  readonly outline: Publication;
  readonly persists: RefusalCheck;
}

/** The topics on which a 3.x client has to resend messages. */
export class RefusedTopics {
  readonly #connection: Connection;
  /** The reason for the close. */
  readonly #refusal: PublishRefusal;
  /** A topic stays refused until the close, because a later message would overtake the resend. */
  readonly #refusals = new Map<TopicName, PublishRefusal>();
  /** The topics that had no room when they were last checked. */
  readonly #byTopic = new Map<TopicName, Refused>();
  #heapBytes = 0;

  constructor(connection: Connection, topic: TopicName, refusal: PublishRefusal) {
    this.#connection = connection;
    this.#refusal = refusal;
    logUnacknowledged(connection, localName(topic), refusal.reasonCode, refusal.reason);
    connection.context.problems.setForConnection(connection, "publisherWaiting", "", () => this.#describe());
    this.#checkLater();
  }

  /** Names the session whose full queue keeps the client from resending its messages. */
  #describe(): ReturnType<ClientProblem["check"]> {
    const { router, dispatcher } = this.#connection.context.dependencies;
    const [first] = this.#byTopic.values();
    if (first === undefined) return "dormant";
    const topic = router.topics.findName(first.outline.topic.name);
    const receiver = dispatcher.verdicts.fullSessionOf(dispatcher.verdicts.judgeNew(first.outline, topic), topic);
    if (receiver === null) return "dormant";
    const about = { clientId: shown(this.#connection.clientId), topic: shown(topic.name), receiver: shown(receiver) };
    return { subject: `client ${about.clientId} waits for ${about.receiver} to receive ${about.topic}`, about };
  }

  add(publication: Publication, refusal: PublishRefusal, persists: RefusalCheck): void {
    const { name } = publication.topic;
    if (!this.#refusals.has(name)) this.#charge(heapBytesOf(name));
    this.#refusals.set(name, refusal);
    this.#byTopic.set(name, { outline: outlineOf(publication), persists });
  }

  /** Returns why a QoS 1 or 2 message has to be resent after the refused messages, or null. */
  refusalOf({ name }: Topic): PublishRefusal | null {
    if (this.#anyPersists() === false) {
      // A message passes a refused message only while the connection cannot be closed.
      pausePublisher(this.#connection, this.#refusal);
      return this.#refusal;
    }
    const own = this.#refusals.get(name);
    if (own !== undefined) return own;
    const { memory } = this.#connection.context.statistics;
    const bytesMax = memory.hasRoom(MemoryUse.state) ? heapBytesMax : memory.allowanceBytes;
    return this.#heapBytes > bytesMax ? this.#refusal : null;
  }

  /** Stops checking the topics that have room, up to the first topic that has none. */
  #anyPersists(): ReturnType<RefusalCheck> {
    for (const [name, refused] of this.#byTopic) {
      const persists = this.#persists(refused);
      if (persists !== false) return persists;
      this.#byTopic.delete(name);
    }
    return false;
  }

  #persists({ outline, persists }: Refused): ReturnType<RefusalCheck> {
    return persists(outline, this.#connection.context.dependencies.router.topics.findName(outline.topic.name));
  }

  #charge(bytes: number): void {
    this.#heapBytes += bytes;
    this.#connection.context.statistics.memory.charge(bytes);
  }

  #checkLater(): void {
    this.#connection.context.dependencies.loop.after(pauseMilliseconds, () => {
      this.#check();
      if (this.#connection.isOver) this.#charge(-this.#heapBytes);
      else this.#checkLater();
    });
  }

  #check(): void {
    const connection = this.#connection;
    if (connection.isOver) return;
    connection.context.dependencies.loop.wake();
    guarded(connection, () => {
      const persists = this.#anyPersists();
      if (persists instanceof Promise) void persists.then(() => this.#check());
      if (persists !== false) return;
      // Without their acknowledgements, the client would also resend the messages that were accepted.
      if (connection.acksWait) pausePublisher(connection, this.#refusal);
      else closeForResend(connection, this.#refusal);
    });
  }
}

function heapBytesOf(name: TopicName): number {
  return heapCost.message + 2 * name.length;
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
