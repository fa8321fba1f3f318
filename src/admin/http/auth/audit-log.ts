import { type Clock, type LogFields, type Logger, networkOf, type Timer } from "../../../foundation/base/mod.ts";
import { FailureLimit } from "./failure-limit.ts";

/** Events that a caller can repeat at will. Each has its own budget, so a flood of one does not hide the others. */
export type AuditFailure = "API login failed" | "API key rejected" | "API request denied" | "password test throttled";

/** Lines per event and minute from all addresses together; {@link FailureLimit} allows 10 per address. */
const linesMax = 30;
const windowMilliseconds = 60_000;

interface Window {
  lines: number;
  omitted: number;
  readonly endsAt: number;
  /** Reports the omitted lines at the end of the window. */
  timer: Timer | null;
}

/** Logs failed attempts to use the API, rate-limited so that they cannot flood the log. */
export class AuditLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #origins: FailureLimit;
  readonly #windows = new Map<AuditFailure, Window>();

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
    this.#origins = new FailureLimit(clock);
  }

  /** @param fields must not contain a key, token or password */
  failure(event: AuditFailure, fields: LogFields & { readonly address: string }): void {
    const window = this.#windowOf(event);
    const origin = `${event} ${networkOf(fields.address)}`;
    if (window.lines < linesMax && this.#origins.waitSeconds(origin) === 0) {
      window.lines++;
      this.#origins.note(origin);
      this.#logger.warn(event, fields);
      return;
    }
    window.omitted++;
    window.timer ??= this.#clock.after(Math.max(0, window.endsAt - this.#clock.now()), () => this.#end(event));
  }

  /** Reports the lines that were omitted so far. */
  close(): void {
    for (const event of this.#windows.keys()) this.#end(event);
  }

  #windowOf(event: AuditFailure): Window {
    const now = this.#clock.now();
    const current = this.#windows.get(event);
    if (current !== undefined && now < current.endsAt) return current;
    this.#end(event);
    const window = { lines: 0, omitted: 0, endsAt: now + windowMilliseconds, timer: null };
    this.#windows.set(event, window);
    return window;
  }

  #end(event: AuditFailure): void {
    const window = this.#windows.get(event);
    this.#windows.delete(event);
    if (window === undefined || window.omitted === 0) return;
    window.timer?.cancel();
    this.#logger.warn("audit log lines omitted by the rate limit", { event, count: window.omitted });
  }
}
