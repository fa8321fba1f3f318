// A machine without a battery-backed clock learns how long it was off only when a time server sets its clock.
import type { Logger } from "../../../foundation/base/mod.ts";
import type { Session } from "../../../mqtt/session/mod.ts";
import type { LateDowntime, Publication } from "../../../storage/store/mod.ts";
import type { Shard } from "../shard.ts";

/** Ages what a shard has in memory from before the reboot. Messages in the store get their age when they are read. */
export function countDowntime({ sessions, retained, delayed }: Shard, downtime: LateDowntime, logger: Logger): void {
  const { before, milliseconds } = downtime;
  logger.info("clock corrected after a reboot; the downtime counts", { seconds: Math.round(milliseconds / 1000) });
  // Several queues can hold one object.
  const aged = new WeakSet<Publication>();
  const age = (publication: Publication | null): void => {
    if (publication === null || publication.receivedAt >= before || aged.has(publication)) return;
    aged.add(publication);
    publication.receivedAt -= milliseconds;
  };
  retained.changeExpiring(age);
  delayed.countDowntime(downtime);
  for (const session of [...sessions.queues(), ...sessions.local.values()]) {
    const { outbox, endsAt, willAt } = session;
    outbox?.forEach((position) => age(outbox.publication(position)));
    if (offlineSince(session) >= before) continue;
    session.waitFor(endsAt - milliseconds, willAt - milliseconds);
    session.schedule();
  }
}

/** Returns monotonic milliseconds; Infinity if the session has no deadline. */
function offlineSince({ endsAt, expirySeconds, willAt, will }: Session): number {
  return Math.min(endsAt - expirySeconds * 1000, willAt - (will?.delaySeconds ?? 0) * 1000);
}
