// The two deadlines of an offline session: the delay of its will, and its expiry.
import { clientFields } from "../../../foundation/protocol/mod.ts";
import type { Session } from "../session.ts";
import type { SessionContext } from "../session-context.ts";
import { neverExpires } from "../settings.ts";

/** Milliseconds between checks of whether this node is still partitioned. */
const partitionPollMilliseconds = 1000;

/** Milliseconds between checks of whether all shards have joined. */
const startupPollMilliseconds = 100;

/** Timers that run in one tick, and the delay of each further batch. */
const sessionsPerTick = 4096;
const timerBatchMilliseconds = 100;

/** Publishes the wills of one shard's offline sessions, and ends these sessions, when that is due. */
export class OfflineDeadlines {
  readonly #context: SessionContext;
  /** Session timers that have fired since the last tick. */
  #firedTimers = 0;

  constructor(context: SessionContext) {
    this.#context = context;
  }

  /** Sets both deadlines. @param offlineSince monotonic milliseconds */
  start(session: Session, offlineSince: number): void {
    const { expirySeconds, will } = session;
    const endsAt = expirySeconds === neverExpires ? Infinity : offlineSince + expirySeconds * 1000;
    session.waitFor(endsAt, will === null ? Infinity : offlineSince + will.delaySeconds * 1000);
    session.schedule();
  }

  /** Begins the next batch of timers. */
  onTick(): void {
    this.#firedTimers = 0;
  }

  /** After a long downtime, a whole fleet expires at once. A client that returns meanwhile runs its own timer first. */
  onWheel(session: Session): void {
    const { loop } = this.#context;
    const batch = Math.floor(this.#firedTimers++ / sessionsPerTick);
    if (batch === 0) this.run(session);
    else session.schedule(loop.now() + batch * timerBatchMilliseconds);
  }

  /** Ends the session or publishes its will if that is due, and schedules the next deadline. */
  run(session: Session): void {
    const { loop, allShardsReady, sessions } = this.#context;
    const now = loop.now();
    // The journal may be closed. The will stays stored, and the next owner of the session publishes it.
    if (sessions.isStopping && session.will !== null && this.#context.journal.isReplicated === true) return;
    if (session.will !== null && !allShardsReady()) {
      // Sessions on shards that have not joined yet would miss the will.
      session.schedule(now + startupPollMilliseconds);
      return;
    }
    // [MQTT-3.1.2-8] Whichever comes first: the delay, or the session's end.
    if (now >= session.endsAt) {
      const { hooks, statistics } = this.#context;
      statistics.sessionsExpired++;
      if (hooks.sessionExpired !== null) hooks.observe(hooks.sessionExpired, clientFields(session.clientId));
      sessions.discard(session, "expired");
      return;
    }
    if (now >= session.willAt) {
      if (isPartitioned(session)) {
        // The will stays due, so a client that reconnects before the next check does not cancel it.
        session.schedule(Math.min(session.endsAt, now + partitionPollMilliseconds));
        return;
      }
      session.waitFor(session.endsAt, Infinity);
      sessions.wills.publish(session);
    }
    session.schedule();
  }
}

/**
 * Returns true while a will published here would not reach offline subscribers. Another node may own the session by
 * now, and then publishes the will.
 */
export function isPartitioned({ persistent, context }: Session): boolean {
  return persistent && context.journal.state === "cut_off";
}
