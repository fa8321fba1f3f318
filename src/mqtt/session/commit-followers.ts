import type { Subscription } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { type ClientWriter, PublishFlag } from "./client-writer.ts";
import type { Outbox } from "./outbox.ts";
import type { Session } from "./session.ts";
import { DropReason } from "./statistics.ts";

interface Follower {
  readonly publication: Publication;
  readonly subscription: Subscription;
  readonly retain: boolean;
  /** The last sequence of the outbox when the message arrived. */
  readonly after: number;
  /** Monotonic milliseconds. */
  readonly since: number;
}

/** Beyond these limits, QoS 0 stops waiting for the disk. */
const limits = { bytes: 1024 * 1024, milliseconds: 5000 } as const;

/** A longer queue is assumed to have a message of every publisher. */
const searchedMessagesMax = 256;

/** Returns false if no unsent message in the outbox is from this publisher. */
export function mayHaveUnsent(outbox: Outbox, publisherId: string): boolean {
  const { next, last } = outbox;
  if (next < 0) return false;
  if (last - next >= searchedMessagesMax) return true;
  for (let position = last; position >= next; position--) {
    if (outbox.publication(position)?.publisherId === publisherId) return true;
  }
  return false;
}

/**
 * The QoS 0 messages for one connection that wait behind a QoS 2 message until it is committed. They stay outside the
 * outbox, because they are neither stored nor kept for the next connection.
 */
export class CommitFollowers {
  readonly #session: Session;
  readonly #writer: ClientWriter;
  readonly #waiting: Follower[] = [];
  /** The last waiting message of each publisher. */
  readonly #lastOf = new Map<string, Follower>();
  #bytes = 0;

  constructor(session: Session, writer: ClientWriter) {
    this.#session = session;
    this.#writer = writer;
  }

  has(publisherId: string): boolean {
    return this.#lastOf.has(publisherId);
  }

  /** Returns true if the messages must not wait any longer. @param now monotonic milliseconds */
  isOverdue(now: number): boolean {
    if (this.#session.writer !== this.#writer || this.#bytes > limits.bytes) return true;
    return now - (this.#waiting[0]?.since ?? now) >= limits.milliseconds;
  }

  add(follower: Follower): void {
    this.#waiting.push(follower);
    this.#lastOf.set(follower.publication.publisherId, follower);
    this.#bytes += follower.publication.keptBytes;
  }

  /** Sends the messages that precede a sequence of the outbox, or drops them if their connection has ended. */
  sendBefore(sequence: number, now: number): void {
    const session = this.#session;
    const end = this.#waiting.findIndex(({ after }) => after >= sequence);
    for (const follower of this.#waiting.splice(0, end < 0 ? Infinity : end)) {
      const { publication, subscription, retain } = follower;
      if (this.#lastOf.get(publication.publisherId) === follower) this.#lastOf.delete(publication.publisherId);
      this.#bytes -= publication.keptBytes;
      if (session.writer !== this.#writer) session.drop(DropReason.slowConsumer, publication);
      else if (publication.secondsLeft(now) === 0) session.drop(DropReason.expired, publication);
      else if (!session.mayReceive(publication.accessTopic)) session.drop(DropReason.denied, publication);
      else
        session.sent(
          this.#writer.sendPublish(publication, subscription, retain ? PublishFlag.retain : 0, 0),
          publication,
        );
    }
  }
}
