import type { Connection } from "../connection/mod.ts";
import type { FilterTarget } from "../../foundation/protocol/mod.ts";

/** Interval at which a denied subscription is checked again. */
const recheckMilliseconds = 1000;

/**
 * Tracks whether a client may still use its subscription to a stream or queue. The rules for delivered topics cannot
 * revoke such a subscription, because they do not name the stream or queue.
 */
export class SubscriptionRight {
  readonly #connection: Connection;
  readonly #target: FilterTarget;
  /** The last decision. It stays valid while a database or service is asked again. */
  #isAllowed = false;
  /** The turn of the last check. */
  #checkedAt = -Infinity;
  #isAsking = false;
  #isRecheckScheduled = false;

  /** @param target the filter that access rules are checked against */
  constructor(connection: Connection, target: FilterTarget) {
    this.#connection = connection;
    this.#target = target;
  }

  /** After false, the connection is pumped again later. */
  isAllowed(): boolean {
    const { session, context } = this.#connection;
    const permissions = session?.permissions ?? null;
    if (permissions === null) return true;
    if (this.#checkedAt === context.turn.now || this.#isAsking) return this.#isAllowed;
    this.#checkedAt = context.turn.now;
    const decision = permissions.maySubscribe(this.#target);
    if (decision instanceof Promise) void this.#await(decision);
    else this.#apply(decision.allowed);
    return this.#isAllowed;
  }

  async #await(decision: Promise<{ readonly allowed: boolean }>): Promise<void> {
    this.#isAsking = true;
    const wasAllowed = this.#isAllowed;
    this.#apply((await decision.catch(() => null))?.allowed === true);
    this.#isAsking = false;
    if (this.#isAllowed && !wasAllowed) this.#pump();
  }

  #apply(isAllowed: boolean): void {
    this.#isAllowed = isAllowed;
    if (isAllowed || this.#isRecheckScheduled) return;
    this.#isRecheckScheduled = true;
    this.#connection.context.dependencies.loop.after(recheckMilliseconds, () => {
      this.#isRecheckScheduled = false;
      this.#checkedAt = -Infinity;
      this.#pump();
    });
  }

  #pump(): void {
    if (this.#connection.phase !== "open") return;
    this.#connection.context.dependencies.loop.wake();
    this.#connection.pumpLater();
  }
}
