import type { StoredDelayed } from "../../../storage/store/mod.ts";
import type { SessionContext } from "../session-context.ts";
import { recordNoWill } from "./session-records.ts";
import { Session } from "../session.ts";

const none: readonly Session[] = [];

/**
 * Clients without a stored session that were connected when the process stopped. Only their wills are stored. A will is
 * published unless its client reconnects in time. The same applies to clients that a drain has disconnected.
 */
export class AwaitedClients {
  readonly #context: SessionContext;
  /** By deadline. A client has several if a crash has left the due will of one connection beside another's will. */
  readonly #placeholders = new Map<string, readonly Session[]>();

  constructor(context: SessionContext) {
    this.#context = context;
  }

  get size(): number {
    return this.#placeholders.size;
  }

  /** Returns the placeholder session that holds the client's latest will, or null. */
  get(clientId: string): Session | null {
    return this.#placeholders.get(clientId)?.at(-1) ?? null;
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
    // Of two connections that were open, one had replaced the other. A due will is owed in any case.
    if (graceMilliseconds > 0) {
      for (const other of this.#placeholdersOf(clientId)) if (!this.#isDue(other)) this.#cancel(other);
    }
    const placeholder = new Session(clientId, context);
    const forget = (): void => {
      const others = this.#placeholdersOf(clientId).filter((other) => other !== placeholder);
      if (others.length > 0) this.#placeholders.set(clientId, others);
      else this.#placeholders.delete(clientId);
      log?.lastWillGone({ shardIndex, number });
    };
    placeholder.will = { publication, delaySeconds: 0, forget, restoredConnection: "" };
    placeholder.waitFor(Infinity, context.now() + graceMilliseconds);
    const all = [...this.#placeholdersOf(clientId), placeholder].toSorted((one, other) => one.willAt - other.willAt);
    this.#placeholders.set(clientId, all);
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
    const placeholder = this.get(clientId);
    if (placeholder === null) return;
    placeholder.permissions = permissions;
    placeholder.claimedAt = session.claimedAt;
  }

  /** Call before a new connection can cancel the will. A will that is due does not wait for its timer then. */
  publishIfDue(clientId: string): void {
    for (const placeholder of this.#placeholdersOf(clientId)) {
      if (!this.#isDue(placeholder)) continue;
      placeholder.unschedule();
      this.#context.sessions.deadlines.run(placeholder);
    }
  }

  /** Cancels the old will of a client that has reconnected. @param claimedAt the new connection's timestamp */
  returned(clientId: string, claimedAt: number = Infinity): void {
    for (const placeholder of this.#placeholdersOf(clientId)) {
      if (placeholder.claimedAt < claimedAt) this.#cancel(placeholder);
    }
  }

  #placeholdersOf(clientId: string): readonly Session[] {
    return this.#placeholders.get(clientId) ?? none;
  }

  #isDue({ willAt }: Session): boolean {
    return willAt <= this.#context.now();
  }

  #cancel(placeholder: Session): void {
    placeholder.unschedule();
    this.#context.sessions.wills.cancel(placeholder);
  }
}
