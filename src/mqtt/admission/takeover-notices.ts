/** What a client had on the shard that its new connection has claimed the session from. */
export interface Replaced {
  readonly kind: "connection" | "session" | "nothing";
  readonly willBytes: number;
}

const nothing: Replaced = { kind: "nothing", willBytes: 0 };

/** How long a notice is kept. A claim times out earlier. */
const keptMilliseconds = 30_000;

/**
 * Remembers which clients other shards have given up in a takeover. Such a client adds no connection, session or will
 * to the broker, so a quota must not refuse it: its old connection is already closed.
 */
export class TakeoverNotices {
  /** In the order of arrival. */
  readonly #notices = new Map<string, { readonly replaced: Replaced; readonly at: number }>();

  note(clientId: string, replaced: Replaced, now: number): void {
    this.#notices.delete(clientId);
    this.#notices.set(clientId, { replaced, at: now });
  }

  /** Returns what the claim that began at `since` (monotonic milliseconds) has replaced. A notice counts once. */
  take(clientId: string, since: number): Replaced {
    const notice = this.#notices.get(clientId);
    this.#notices.delete(clientId);
    return notice !== undefined && notice.at >= since ? notice.replaced : nothing;
  }

  /** Forgets old notices, which concern claims of other shards. */
  sweep(now: number): void {
    for (const [clientId, { at }] of this.#notices) {
      if (now < at + keptMilliseconds) return;
      this.#notices.delete(clientId);
    }
  }
}
