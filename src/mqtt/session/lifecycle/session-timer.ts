import type { WheelEntry } from "../../../foundation/base/mod.ts";
import type { Session } from "../session.ts";

/** The expiry and will deadlines of an offline session. Online sessions, the common case, allocate no timer. */
export class SessionTimer implements WheelEntry {
  /** Monotonic milliseconds at which the session ends. */
  readonly endsAt: number = Infinity;
  /** Monotonic milliseconds at which its will is published. */
  readonly willAt: number = Infinity;
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  readonly #session: Session;

  constructor(session: Session, endsAt: number, willAt: number) {
    this.endsAt = endsAt;
    this.willAt = willAt;
    this.#session = session;
  }

  onWheel(): void {
    this.#session.context.sessions.deadlines.onWheel(this.#session);
  }
}
