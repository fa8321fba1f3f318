// When a failed message of a queue or consumer group is delivered again, and to which worker. The policy only decides
// what a shard claims, so it needs no replicated state of its own.
import { queueKeys } from "../../foundation/config/mod.ts";
import type { AvailableMessage, Publication, QueueNotice } from "../../storage/store/mod.ts";
import { DelayedNotices } from "./delayed-notices.ts";
import { type KnownDestination, queueSettingsOf } from "./destinations.ts";
import type { FilterGroups } from "./filter-groups.ts";
import type { QueueRivals } from "./queue-rivals.ts";
import { crashedWorker, type QueueWorker } from "./queue-worker.ts";
import { retryDelay } from "./retry-delay.ts";
import type { StreamAccess } from "./stream-access.ts";

/** The minimum time for which a failed message is kept from the worker that failed. */
const backoffMilliseconds = 250;

/** A single failure is common, and says little about the message. */
const repeatedFailures = 2;

/** For each failure of a suspect, a new worker must have had no other work for this long. */
const idleMillisecondsPerFailure = 250;

/** A worker counts as new for this long, or for its timeout if that is longer. */
const newWorkerMilliseconds = 60_000;

/** The same time after a single crash, which is more often a lost connection than a bad message. */
const firstCrashMilliseconds = 10_000;

/** Dependencies of a {@link RetryPolicy}. */
export interface RetryDependencies {
  readonly access: StreamAccess;
  readonly rivals: QueueRivals;
  readonly workers: FilterGroups<QueueWorker>;
  /** Receives the messages whose wait has ended. */
  readonly onDue: (notices: Iterable<QueueNotice>) => void;
}

/** Holds back the failed messages of one queue on this shard. */
export class RetryPolicy {
  readonly #queue: KnownDestination;
  readonly #dependencies: RetryDependencies;
  /** The messages that wait for their retry delay, for a suitable worker, and for the end of an outage. */
  readonly #waiting: Readonly<Record<"delay" | "worker" | "outage", DelayedNotices>>;
  /** The acknowledged messages of all slots, and the store time at which that total last grew. */
  #progress: { readonly acknowledged: number; readonly at: number };

  constructor(queue: KnownDestination, dependencies: RetryDependencies) {
    this.#queue = queue;
    this.#dependencies = dependencies;
    const notices = (): DelayedNotices => new DelayedNotices(dependencies.access.loop, dependencies.onDue);
    this.#waiting = { delay: notices(), worker: notices(), outage: notices() };
    this.#progress = { acknowledged: queue.status.queue?.acknowledged ?? 0, at: -Infinity };
  }

  /** Call with each new status of the queue. */
  changed(): void {
    const acknowledged = this.#queue.status.queue?.acknowledged ?? 0;
    if (acknowledged === this.#progress.acknowledged) return;
    this.#progress = { acknowledged, at: this.#dependencies.access.now() };
    this.#waiting.outage.flush();
  }

  workersChanged(): void {
    this.#waiting.worker.flush();
  }

  stop(): void {
    for (const notices of Object.values(this.#waiting)) notices.flush();
  }

  /**
   * Returns true if a message may be crashing its workers. A worker holds one suspect at a time, so that the next
   * crash does not count against the messages that were prefetched with the cause.
   */
  isSuspect({ wasAbandoned, failedAttempts }: AvailableMessage): boolean {
    return wasAbandoned && failedAttempts >= Math.min(repeatedFailures, queueSettingsOf(this.#queue).attemptsMax - 1);
  }

  /** Returns true while no worker may have a message. */
  isDelayed(message: AvailableMessage, { topic }: Publication): boolean {
    const { offset, failedAttempts, lastWorker, returnedAt } = message;
    if (lastWorker === "") return false;
    const waits = (notices: DelayedNotices, failures: number): boolean => {
      const delay = retryDelay(queueSettingsOf(this.#queue), offset, failures);
      const left = returnedAt + delay - this.#dependencies.access.now();
      if (left > 0) notices.add([offset, topic.name], left);
      return left > 0;
    };
    if (waits(this.#waiting.delay, failedAttempts)) return true;
    return this.#savesLastAttempt(message) && waits(this.#waiting.outage, queueKeys.max_attempts.default - 1);
  }

  /** Returns true while one worker may not have a message. The message later returns to the worker's cursor. */
  isWithheld(worker: QueueWorker, message: AvailableMessage, publication: Publication): boolean {
    const { offset } = message;
    if (worker.suspect !== null && this.isSuspect(message)) {
      worker.skippedSuspect = Math.min(worker.skippedSuspect, offset);
      return true;
    }
    if (this.#isSuspended(worker, message) && this.#hasOthers(worker, offset, publication, "responsive")) {
      worker.skipped = Math.min(worker.skipped, offset);
      return true;
    }
    const left = Math.max(this.#reservedFor(worker, message, publication), this.#postponedFor(worker, message));
    if (left > 0) this.#waiting.worker.add([offset, publication.topic.name], left);
    return left > 0;
  }

  /**
   * While no message succeeds, the cause of a failure may be an outage. With the default delays, a queue with
   * few attempts then waits as long for the last attempt as a queue with the default attempts.
   */
  #savesLastAttempt({ failedAttempts, returnedAt }: AvailableMessage): boolean {
    const { attemptsMax, retryDelaySeconds } = queueSettingsOf(this.#queue);
    if (retryDelaySeconds !== undefined || failedAttempts < Math.max(repeatedFailures, attemptsMax - 1)) return false;
    return this.#progress.at < returnedAt;
  }

  /** An unresponsive worker gets an occasional new message, because it may only have ignored one bad message. */
  #isSuspended({ health }: QueueWorker, { failedAttempts }: AvailableMessage): boolean {
    return (
      health.kind === "unresponsive" && (failedAttempts > 0 || this.#dependencies.access.loop.now() < health.probeAt)
    );
  }

  /** Returns the milliseconds for which a message is kept from the worker that failed it, for another worker. */
  #reservedFor(
    worker: QueueWorker,
    { offset, lastWorker, returnedAt }: AvailableMessage,
    message: Publication,
  ): number {
    if (lastWorker !== worker.key) return 0;
    const hasOthers = this.#hasOthers(worker, offset, message, worker.isResponsive ? "responsive" : "any");
    return returnedAt + (hasOthers ? this.#timeoutMilliseconds : backoffMilliseconds) - this.#dependencies.access.now();
  }

  /**
   * Returns the milliseconds for which a suspect leaves a new worker to messages with fewer failures. A retry delay
   * cannot do that, because it may pass while the crashed worker restarts.
   */
  #postponedFor({ joinedAt, held, lastSettled }: QueueWorker, message: AvailableMessage): number {
    const { wasAbandoned, failedAttempts, lastWorker } = message;
    // The probable cause of a crash also yields to the messages that were prefetched with it.
    const isCause = lastWorker === crashedWorker && queueSettingsOf(this.#queue).retryDelaySeconds !== 0;
    const failures = failedAttempts + (isCause ? 1 : 0);
    if (!wasAbandoned || failures < repeatedFailures) return 0;
    if (held.size === 0 && lastSettled.attempt > failures) return 0;
    const now = this.#dependencies.access.loop.now();
    const idleSince = held.size > 0 ? now : lastSettled.at;
    const isRepeated = failedAttempts >= repeatedFailures;
    const newFor = isRepeated ? Math.max(newWorkerMilliseconds, this.#timeoutMilliseconds) : firstCrashMilliseconds;
    const from = Math.min(idleSince, joinedAt + newFor);
    return from + Math.min(newWorkerMilliseconds, failures * idleMillisecondsPerFailure) - now;
  }

  #hasOthers(worker: QueueWorker, offset: number, message: Publication, which: "responsive" | "any"): boolean {
    const { rivals, workers } = this.#dependencies;
    const takes = ({ key, isResponsive, refused, output }: QueueWorker): boolean =>
      key !== worker.key &&
      (isResponsive || which === "any") &&
      !refused.has(offset) &&
      output.admits(message) === true;
    return rivals.want(message.topic.name, which) || workers.matching(message.topic.name).some(takes);
  }

  get #timeoutMilliseconds(): number {
    return queueSettingsOf(this.#queue).ackTimeoutSeconds * 1000;
  }
}
