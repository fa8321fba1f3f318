// A burst of large messages fills the queue of a clean session faster than even a healthy client can empty that queue.
import { exceededLimit, Session } from "../../session/mod.ts";
import type { Gate } from "./passage.ts";

/** Smaller messages are never paced, and skip the gate. */
export const pacedBytesMin: number = 16 * 1024;

/** A subscriber whose socket has taken nothing for this long delays no publisher. */
const progressMilliseconds = 1000;

/** A backlog that lasts longer is no burst, and must not keep delaying its publishers' other topics. */
const burstMillisecondsMax = 10_000;

const pollMilliseconds = 5;

/** Allows for the topic, properties and overhead of a message. */
const sizeMargin = 2;

interface Backlog {
  readonly since: number;
  written: number;
  movedAt: number;
}

/** Watches the subscribers that are behind with large messages. */
export class BurstPacing {
  readonly #backlogs = new WeakMap<Session, Backlog>();

  /** Returns true if the session's client is working through a recent backlog. */
  isCatchingUp(session: Session, now: number): boolean {
    const written = session.queued === 0 ? undefined : session.writer?.output?.written;
    if (written === undefined) {
      this.#backlogs.delete(session);
      return false;
    }
    const backlog = this.#backlogs.get(session) ?? { since: now, written, movedAt: now };
    this.#backlogs.set(session, backlog);
    if (written > backlog.written) backlog.movedAt = now;
    backlog.written = written;
    return now - backlog.movedAt < progressMilliseconds && now - backlog.since < burstMillisecondsMax;
  }
}

/** Room in the queue of a subscriber that is catching up, unless another subscriber could have the message now. */
export const burstGate: Gate = ({ context, input }, { qos, publication, topic, message, delay }) => {
  const bytes = message?.payloadBytes ?? publication.payloadEnd - publication.payloadStart;
  if (qos === 0 || bytes < pacedBytesMin || delay !== null) return "disarm";
  const { router, loop, dispatcher } = context.dependencies;
  const { direct, shared, remote } = router.route(topic);
  if (shared.length > 0 || remote !== null || direct.length > dispatcher.broadcasts.above) return "disarm";
  let needsRoom = false;
  let hasIdle = false;
  for (const { subscriber } of direct) {
    if (!(subscriber instanceof Session)) return "disarm";
    hasIdle ||= subscriber.online && subscriber.queued === 0;
    if (subscriber.persistent || !context.bursts.isCatchingUp(subscriber, context.turn.now)) continue;
    needsRoom ||= exceededLimit(subscriber, 1, sizeMargin * bytes) !== null;
  }
  if (hasIdle || !needsRoom) return "disarm";
  input.keepAliveWhileWaiting();
  return new Promise((resolve) => {
    loop.after(pollMilliseconds, () => {
      loop.wake();
      resolve(burstGate);
    });
  });
};
