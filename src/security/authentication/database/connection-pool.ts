import { afterDeadline, type Clock, Semaphore, type Timer, withSummary } from "../../../foundation/base/mod.ts";

/** The value of a query parameter. */
export type SqlValue = string | number;

/** The result of a query. */
export interface SqlResult {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly unknown[])[];
}

/** A connection to a database of any dialect. */
export interface SqlConnection {
  query(sql: string, values: readonly SqlValue[]): Promise<SqlResult>;
  readonly isLost: boolean;
  /** Also aborts a running query. */
  close(): void;
}

/** Options of a {@link ConnectionPool}. */
export interface PoolOptions {
  readonly connect: (signal: AbortSignal) => Promise<SqlConnection>;
  readonly connectionsMax: number;
  readonly timeoutMilliseconds: number;
}

/** Firewalls forget idle connections without closing them, so such connections are not reused. */
const idleMilliseconds = 60_000;

/** Runs lookups on a bounded set of connections, which are opened on demand. */
export class ConnectionPool {
  readonly #options: PoolOptions;
  readonly #clock: Clock;
  readonly #semaphore: Semaphore;
  readonly #idle = new Map<SqlConnection, Timer>();
  readonly #running = new Set<AbortController>();
  #timeouts = 0;
  #closed = false;

  constructor(options: PoolOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.#semaphore = new Semaphore(options.connectionsMax);
  }

  /**
   * Runs `lookUp`, which must only read. Rejects if it fails or times out. A timeout also fails the waiting lookups, so
   * that a hung database delays no client for longer than the timeout.
   *
   * @returns null if `isWanted` returns false when a connection becomes available
   */
  run<Result>(
    lookUp: (connection: SqlConnection) => Promise<Result>,
    isWanted?: () => boolean,
  ): Promise<Result | null> {
    const timeouts = this.#timeouts;
    return this.#semaphore.run(async () => {
      if (this.#closed || isWanted?.() === false) return null;
      if (this.#timeouts !== timeouts) throw this.#timeoutError();
      const controller = new AbortController();
      const { promise: aborted, reject } = Promise.withResolvers<never>();
      controller.signal.addEventListener("abort", () => reject(this.#timeoutError()));
      const timer = afterDeadline(this.#clock, this.#options.timeoutMilliseconds, () => {
        this.#timeouts++;
        this.#closeIdle();
        controller.abort();
      });
      this.#running.add(controller);
      try {
        return await Promise.race([aborted, this.#runOnAny(lookUp, controller.signal)]);
      } finally {
        timer.cancel();
        this.#running.delete(controller);
      }
    });
  }

  close(): void {
    this.#closed = true;
    this.#closeIdle();
    for (const controller of this.#running) controller.abort();
  }

  async #runOnAny<Result>(
    lookUp: (connection: SqlConnection) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result> {
    const reused = this.#takeIdle();
    try {
      if (reused !== null) return await this.#runOn(reused, lookUp, signal);
    } catch {
      // The server may have restarted or closed the connection. Any other error occurs again below.
    }
    signal.throwIfAborted();
    return this.#runOn(await this.#options.connect(signal), lookUp, signal);
  }

  async #runOn<Result>(
    connection: SqlConnection,
    lookUp: (connection: SqlConnection) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result> {
    const close = (): void => {
      this.#idle.delete(connection);
      connection.close();
    };
    signal.addEventListener("abort", close);
    try {
      signal.throwIfAborted();
      const result = await lookUp(connection);
      signal.throwIfAborted();
      this.#idle.set(connection, this.#clock.after(idleMilliseconds, close));
      return result;
    } catch (error) {
      close();
      throw error;
    } finally {
      signal.removeEventListener("abort", close);
    }
  }

  #takeIdle(): SqlConnection | null {
    for (const [connection, timer] of this.#idle) {
      timer.cancel();
      this.#idle.delete(connection);
      if (!connection.isLost) return connection;
      connection.close();
    }
    return null;
  }

  #closeIdle(): void {
    for (const [connection, timer] of this.#idle) {
      timer.cancel();
      connection.close();
    }
    this.#idle.clear();
  }

  #timeoutError(): Error {
    return withSummary(new Error(`no response within ${this.#options.timeoutMilliseconds} ms`));
  }
}
