// Makes a client's new connection publish after the leftover input of its earlier connections, on any shard.
import type { Loop, Timer } from "../../../foundation/base/mod.ts";

/** How long the waiting messages of a connection are still published after its takeover. */
export const leftoverMillisecondsMax = 30_000;

/** How much longer a connection waits for another shard to report the end of its leftover input. */
const reportMillisecondsMax = 5000;

/** A connection of this shard. */
interface LocalConnection {
  readonly clientId: string;
  /** Called when no earlier connection is left. */
  pumpLater(): void;
}

/** Leftover input on another shard. */
interface RemoteInput {
  readonly clientId: string;
  readonly shard: number;
  readonly timeout: Timer;
}

/** The beginning or end of one connection's leftover input. `number` is unique on its shard. */
export interface LeftoverReport {
  readonly event: "begun" | "ended";
  readonly clientId: string;
  readonly number: number;
}

/**
 * One queue per client, of which only the first connection may publish. Clients without leftover input have no queue.
 * A shard reports leftover input before it responds to the claim, so the report precedes the new connection. A
 * connection waits only for input that was reported before it joined the queue, so shards cannot wait in a cycle.
 */
export class ConnectionOrder {
  readonly #loop: Loop;
  readonly #report: (report: LeftoverReport) => void;
  readonly #queues = new Map<string, Set<LocalConnection | RemoteInput>>();
  readonly #numbers = new Map<LocalConnection, number>();
  /** By shard and number. */
  readonly #remote = new Map<string, RemoteInput>();
  #lastNumber = 0;
  /** See {@link changed}. */
  #change: PromiseWithResolvers<void> | null = null;

  /** @param report sends a report to the other shards, which call {@link receive} */
  constructor(loop: Loop, report: (report: LeftoverReport) => void) {
    this.#loop = loop;
    this.#report = report;
  }

  /** Call for an accepted connection. Returns true if it has to wait. */
  join(connection: LocalConnection): boolean {
    return this.#queues.get(connection.clientId)?.add(connection) !== undefined;
  }

  /** Returns true while an earlier connection of the client has leftover input. */
  waits(connection: LocalConnection): boolean {
    const queue = this.#queues.size === 0 ? undefined : this.#queues.get(connection.clientId);
    return queue?.has(connection) === true && queue.values().next().value !== connection;
  }

  /** Returns true from {@link holdLater} until {@link leave}. */
  holds(connection: LocalConnection): boolean {
    return this.#numbers.has(connection);
  }

  /** Resolves when the next connection, on any shard, has left a queue. */
  changed(): Promise<void> {
    return (this.#change ??= Promise.withResolvers<void>()).promise;
  }

  /** Makes the client's later connections wait until {@link leave} is called for this connection. */
  holdLater(connection: LocalConnection): void {
    this.#add(connection);
    this.#numbers.set(connection, ++this.#lastNumber);
    this.#report({ event: "begun", clientId: connection.clientId, number: this.#lastNumber });
  }

  /** Call when a connection has handled its last packet. */
  leave(connection: LocalConnection): void {
    const number = this.#numbers.get(connection);
    this.#numbers.delete(connection);
    this.#remove(connection);
    if (number !== undefined) this.#report({ event: "ended", clientId: connection.clientId, number });
  }

  /** Handles a report from another shard. */
  receive(shard: number, { event, clientId, number }: LeftoverReport): void {
    const key = `${shard} ${number}`;
    this.#forget(key);
    if (event === "ended") return;
    const timeout = this.#loop.after(leftoverMillisecondsMax + reportMillisecondsMax, () => this.#forget(key));
    const input = { clientId, shard, timeout };
    this.#remote.set(key, input);
    this.#add(input);
  }

  /** Stops waiting for a shard that has ended. */
  gone(shard: number): void {
    for (const [key, input] of this.#remote) if (input.shard === shard) this.#forget(key);
  }

  #forget(key: string): void {
    const input = this.#remote.get(key);
    if (input === undefined) return;
    this.#remote.delete(key);
    input.timeout.cancel();
    this.#loop.wake();
    this.#remove(input);
  }

  #add(member: LocalConnection | RemoteInput): void {
    const queue = this.#queues.get(member.clientId) ?? new Set();
    this.#queues.set(member.clientId, queue.add(member));
  }

  #remove(member: LocalConnection | RemoteInput): void {
    const queue = this.#queues.get(member.clientId);
    if (queue?.delete(member) !== true) return;
    this.#change?.resolve();
    this.#change = null;
    const [first] = queue;
    if (first === undefined) this.#queues.delete(member.clientId);
    if (first === undefined || "shard" in first) return;
    first.pumpLater();
    // The client's current connection holds nothing back.
    if (!this.#numbers.has(first)) this.#remove(first);
  }
}
