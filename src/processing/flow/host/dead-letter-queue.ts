import { createHash } from "node:crypto";
import { makeSubscription } from "../../../mqtt/router/mod.ts";
import { DropReason, type LocalClient, type LocalClientOptions, type LocalSession } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { localName, type Properties, tenantField, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { contentOf, withUserProperties } from "../retry-envelope.ts";
import { propertiesOf } from "../steps/step-message.ts";

/** The User Property that holds the reason of a dead letter. */
const reasonProperty = "akasa-dead-letter";

/** A message that a step or the sink rejected. */
export interface DeadLetter {
  /** A digest of the content and the reason. Absent on a node of 0.8.0, as are the properties. */
  readonly id?: string;
  readonly properties?: Properties;
  readonly topic: string;
  /** Absent if the message has no tenant. */
  readonly tenant?: string;
  readonly publisherId: string;
  /** The first 4 KiB of the payload. */
  readonly payload: Buffer;
  readonly payloadBytes: number;
  readonly reason: string;
}

const shownBytes = 4096;
const windowMessages = 256;

/** Settings and dependencies of {@link DeadLetterQueue}. */
export interface DeadLetterQueueOptions {
  readonly clientId: string;
  readonly messagesMax: number;
  readonly openClient: (options: LocalClientOptions) => LocalClient;
}

/**
 * A dead-letter queue of a flow, stored in a separate persistent session. It is read like a client would read it:
 * unacknowledged messages stay queued.
 */
export class DeadLetterQueue {
  readonly #options: DeadLetterQueueOptions;
  readonly #session: LocalSession;
  /** The last requested scan. Scans are serialized, because a session has one client at a time. */
  #last: Promise<unknown> = Promise.resolve();
  /** Aborts the running scan. */
  #stop: () => void = () => {};
  #closed = false;

  constructor(options: DeadLetterQueueOptions) {
    this.#options = options;
    // Opening and closing a client creates the session, so that it can accept messages.
    const client = this.#open(() => {});
    this.#session = client.session;
    client.close();
  }

  get messages(): number {
    return this.#session.queued;
  }

  get bytes(): number {
    return this.#session.queuedBytes;
  }

  get isFull(): boolean {
    return this.messages >= this.#options.messagesMax;
  }

  /** Returns false if the queue is full for the message's tenant, or the tenant has reached its quota. */
  hasRoomFor(publication: Publication): boolean {
    return this.#session.admitsDeadLetter(publication, this.#options.messagesMax);
  }

  /** Records in the broker's statistics that a message was dropped because this queue is full. */
  drop(publication: Publication): void {
    this.#session.drop(DropReason.queueFull, contentOf(publication));
  }

  /** The caller must remove the message from the flow's queue in the same turn. */
  add(publication: Publication, reason: string): void {
    if (!this.hasRoomFor(publication)) return this.drop(publication);
    const properties = propertiesOf(publication);
    // [MQTT-1.5.4-2] The reason may contain U+0000 from the payload or from a server's response.
    const text = reason.slice(0, 1000).replaceAll("\0", "\uFFFD");
    const userProperties = [...(properties.userProperties ?? []), [reasonProperty, text] as const];
    this.#session.takeOver(withUserProperties(publication, userProperties), syntheticSubscription(this.#session));
  }

  /** Returns the oldest dead letters without removing them. */
  async list(count: number): Promise<readonly DeadLetter[]> {
    const letters: DeadLetter[] = [];
    await this.#scan(count, (publication) => void letters.push(letterOf(publication)), false);
    return letters;
  }

  /** Removes up to `count` of the oldest dead letters, and passes each to `take` without its reason. */
  remove(count: number, take: (publication: Publication) => void): Promise<number> {
    return this.#scan(count, (publication) => take(withoutReason(publication)), true);
  }

  /**
   * Removes one dead letter for each of `ids`, as long as `take` accepts them, and returns the remaining IDs. A queue
   * loses messages only at its head, so all others are queued again, in their order.
   */
  async removeChosen(ids: readonly string[], take: (publication: Publication) => boolean): Promise<readonly string[]> {
    const wanted = [...ids];
    const visit = (publication: Publication): void => {
      const index = wanted.length === 0 ? -1 : wanted.indexOf(idOf(publication));
      if (index >= 0 && take(withoutReason(publication))) wanted.splice(index, 1);
      else this.#session.takeOver(publication, syntheticSubscription(this.#session));
    };
    await this.#scan(Infinity, visit, true);
    return wanted;
  }

  /** Releases the session, so that a new flow with this name can open it. */
  close(): void {
    this.#closed = true;
    this.#stop();
  }

  /** Returns the number of messages visited. */
  #scan(count: number, take: (publication: Publication) => void, removes: boolean): Promise<number> {
    const scan = this.#last.then(() => this.#scanNow(count, take, removes));
    this.#last = scan.catch(() => {});
    return scan;
  }

  async #scanNow(count: number, take: (publication: Publication) => void, removes: boolean): Promise<number> {
    const wanted = Math.min(count, this.messages);
    if (wanted === 0 || this.#closed) return 0;
    const { promise, resolve } = Promise.withResolvers<void>();
    let visited = 0;
    const client = this.#open(
      (publication) => {
        if (visited === wanted) return;
        visited++;
        take(publication);
        if (removes) void Promise.resolve().then(() => client.acknowledge(1));
        if (visited === wanted) void Promise.resolve().then(resolve);
      },
      removes ? windowMessages : wanted,
    );
    this.#stop = () => {
      client.close();
      resolve();
    };
    client.pumpLater();
    await promise;
    client.close();
    return visited;
  }

  #open(receive: (publication: Publication) => void, window: number = windowMessages): LocalClient {
    const { clientId, messagesMax, openClient } = this.#options;
    return openClient({
      clientId,
      queueLimits: { queuedMessagesMax: messagesMax, storedMessagesMax: 0, queuedBytesMax: Infinity },
      windowMessages: Math.min(window, 0xffff),
      windowBytes: Infinity,
      receive,
    });
  }
}

/** A synthetic QoS 1 subscription, for queuing a message in a session that has no matching subscription. */
export function syntheticSubscription(session: LocalSession): ReturnType<typeof makeSubscription> {
  const subscription = makeSubscription(session, { filter: session.clientId as TopicFilter, hash: 0 }, null);
  subscription.qos = 1;
  return subscription;
}

/** The reason is the last user property. */
function withoutReason(publication: Publication): Publication {
  return withUserProperties(publication, (propertiesOf(publication).userProperties ?? []).slice(0, -1));
}

function idOf(publication: Publication): string {
  const { topic, payload, publisherId } = contentOf(withoutReason(publication));
  const head = JSON.stringify([topic.name, publisherId, propertiesOf(publication).userProperties]);
  return createHash("sha256").update(head).update(payload).digest("base64url").slice(0, 12);
}

function letterOf(publication: Publication): DeadLetter {
  const content = contentOf(withoutReason(publication));
  const { topic, payload, publisherId } = content;
  const reason = propertiesOf(publication).userProperties?.findLast(([name]) => name === reasonProperty)?.[1] ?? "";
  const shown = Buffer.from(payload.subarray(0, shownBytes));
  return {
    id: idOf(publication),
    properties: structuredClone(propertiesOf(content)),
    topic: localName(topic.name),
    ...tenantField(topic.name),
    publisherId: localName(publisherId),
    payload: shown,
    payloadBytes: payload.length,
    reason,
  };
}
