import { type Client, HookMessage, messageData, type ReadonlyMessage } from "../../hooks/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import { messageMemoryBytes, type Publication } from "../../../storage/store/mod.ts";
import { dropMessage, type DropReports } from "../delivery/drop-message.ts";
import type { Receiver } from "../delivery/receiver.ts";
import { bufferedBytesMax, type SessionSettings } from "../settings.ts";
import { DropReason } from "../statistics.ts";

/** Dependencies of {@link LocalSubscriber}. */
export interface LocalSubscriberDependencies extends DropReports {
  /** Must not throw. */
  readonly receive: (message: ReadonlyMessage) => void;
  /** Returns the client that is publishing the message right now, if any. */
  readonly publisherOf: (publication: Publication) => Client | null;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
  readonly settings: Pick<SessionSettings, "queuedBytesMax" | "queuedBytesOfAllMax">;
}

/** Messages delivered per step. */
const messagesPerStep = 256;

/**
 * An in-process subscriber. Its callback runs at the end of the turn, so actions such as publishing or disconnecting a
 * client never happen in the middle of a fan-out.
 */
export class LocalSubscriber implements Receiver {
  readonly clientId = "";
  readonly online = true;
  readonly load = 0;
  routeMark = 0;
  routeIndex = 0;
  readonly #dependencies: LocalSubscriberDependencies;
  readonly #waiting: { readonly message: ReadonlyMessage; readonly bytes: number }[] = [];
  #queuedBytes = 0;
  #closed = false;

  constructor(dependencies: LocalSubscriberDependencies) {
    this.#dependencies = dependencies;
  }

  mayReceive(): boolean {
    return true;
  }

  deliver(publication: Publication, _: Subscription, retain: boolean): void {
    if (this.#closed) return;
    const { settings, statistics } = this.#dependencies;
    const bytes = memoryBytesOf(publication);
    const totalBytes = statistics.queuedBytes + statistics.otherShards.queuedBytes + bytes;
    if (this.#queuedBytes + bytes > bufferedBytesMax(settings))
      return this.#drop(DropReason.queueBytesFull, publication);
    if (totalBytes > settings.queuedBytesOfAllMax) return this.#drop(DropReason.allQueuesFull, publication);
    this.#count(bytes);
    const message = new HookMessage(publication, this.#dependencies.publisherOf(publication));
    message.retain = retain;
    this.#waiting.push({ message: messageData(message), bytes });
    if (this.#waiting.length === 1) this.#dependencies.atTurnEnd(() => this.#flush());
  }

  /** Stops delivery and discards the queued messages. */
  close(): void {
    this.#closed = true;
    this.#waiting.length = 0;
    this.#count(-this.#queuedBytes);
  }

  #flush(): boolean {
    const messages = this.#waiting.slice(0, messagesPerStep);
    for (const { message, bytes } of messages) {
      // The callback may have closed the subscriber.
      if (this.#closed) return true;
      this.#count(-bytes);
      this.#dependencies.receive(message);
    }
    this.#waiting.splice(0, messages.length);
    return this.#waiting.length === 0;
  }

  #count(bytes: number): void {
    this.#queuedBytes += bytes;
    this.#dependencies.statistics.queuedBytes += bytes;
  }

  #drop(reason: DropReason, publication: Publication): void {
    dropMessage(this.#dependencies, reason, this.clientId, publication);
  }
}

/** The message count is not limited, so the per-message overhead counts towards the byte limit. */
function memoryBytesOf(publication: Publication): number {
  return publication.queuedBytes(null) + messageMemoryBytes;
}
