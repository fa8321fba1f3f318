import type { StoredDelayed } from "../../../storage/store/mod.ts";
import type { SessionContext } from "../session-context.ts";
import { recordNoWill } from "./session-records.ts";
import { Session } from "../session.ts";

/**
 * Clients without a stored session that were connected when the process stopped. Only their wills are stored. A will is
 * published unless its client reconnects in time. The same applies to clients that a drain has disconnected.
 */
export class AwaitedClients {
  readonly #context: SessionContext;
  readonly #placeholders = new Map<string, Session>();

  constructor(context: SessionContext) {
    this.#context = context;
  }

  get size(): number {
    return this.#placeholders.size;
  }

  /** Returns the placeholder session that holds the client's will, or null. */
  get(clientId: string): Session | null {
    return this.#placeholders.get(clientId) ?? null;
  }

  clientIds(): Iterable<string> {
    return this.#placeholders.keys();
  }

  /** @param will `due` is the number of milliseconds that the client has to reconnect */
  add({ shardIndex, number, due: graceMilliseconds, publication }: StoredDelayed): void {
    const context = this.#context;
    const { publisherId: clientId } = publication;
    const { log } = context.journal;
    if (log !== null && shardIndex === (log.shardIndex ?? 0)) log.lastWillNumber = Math.max(log.lastWillNumber, number);
    this.returned(clientId);
    const placeholder = new Session(clientId, context);
    const forget = (): void => {
      if (this.#placeholders.get(clientId) === placeholder) this.#placeholders.delete(clientId);
      log?.lastWillGone({ shardIndex, number });
    };
    placeholder.will = { publication, delaySeconds: 0, forget, restoredConnection: "" };
    placeholder.waitFor(Infinity, context.now() + graceMilliseconds);
    this.#placeholders.set(clientId, placeholder);
    placeholder.schedule();
  }

  /**
   * Takes over the will of a client that is about to be disconnected, unless the will is delayed for that long anyway.
   * The will is stored, so the next owner of this slot publishes it if this shard stops first.
   */
  hold(session: Session, graceMilliseconds: number): void {
    const { will, clientId, expirySeconds, permissions } = session;
    const { log } = this.#context.journal;
    if (will === null || log === null) return;
    if (Math.min(will.delaySeconds, expirySeconds) * 1000 >= graceMilliseconds) return;
    const { publication } = will;
    session.will = null;
    recordNoWill(session);
    this.add({ ...log.lastWill(publication, graceMilliseconds), due: graceMilliseconds, publication });
    // The access rules are checked again when the will is published.
    const placeholder = this.#placeholders.get(clientId);
    if (placeholder === undefined) return;
    placeholder.permissions = permissions;
    placeholder.claimedAt = session.claimedAt;
  }

  /** Call before a new connection can cancel the will. A will that is due does not wait for its timer then. */
  publishIfDue(clientId: string): void {
    const placeholder = this.#placeholders.get(clientId);
    if (placeholder === undefined || placeholder.willAt > this.#context.now()) return;
    placeholder.unschedule();
    this.#context.sessions.deadlines.run(placeholder);
  }

  /** Cancels the old will of a client that has reconnected. @param claimedAt the new connection's timestamp */
  returned(clientId: string, claimedAt: number = Infinity): void {
    const placeholder = this.#placeholders.get(clientId);
    if (placeholder === undefined || placeholder.claimedAt >= claimedAt) return;
    placeholder.unschedule();
    this.#context.sessions.wills.cancel(placeholder);
  }
}
