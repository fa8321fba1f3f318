import type { Clock } from "../../sink.ts";

/** A credential that was just read or requested. */
export interface LoadedCredential<Value> {
  readonly value: Value;
  /** Milliseconds from now until it expires. Null if that is unknown, as for a file that another program replaces. */
  readonly lifetimeMilliseconds: number | null;
}

type Load<Value> = (signal: AbortSignal) => LoadedCredential<Value> | Promise<LoadedCredential<Value>>;

/** How long before its expiry a credential is refreshed, at most half of its lifetime. */
const leadMilliseconds = 300_000;

/** How long a credential without an expiry is used before it is loaded again. */
const reloadMilliseconds = 60_000;

/** Delay after a failed refresh, while the previous credential is still valid. */
const retryMilliseconds = 10_000;

/** Caches a credential, and refreshes it on use shortly before it expires. */
export class RefreshedCredential<Value> {
  readonly #load: Load<Value>;
  readonly #clock: Clock;
  /** Times are wall clock times, which also advance while the machine is suspended. */
  #cached: { readonly value: Value; readonly refreshAt: number; readonly expiresAt: number } | null = null;

  constructor(load: Load<Value>, clock: Clock) {
    this.#load = load;
    this.#clock = clock;
  }

  /** Rejects with the error of `load` unless the previous credential is still valid. */
  async current(signal: AbortSignal): Promise<Value> {
    const cached = this.#cached;
    const now = this.#clock.wallTime();
    if (cached !== null && now < cached.refreshAt) return cached.value;
    try {
      const { value, lifetimeMilliseconds: lifetime } = await this.#load(signal);
      const usable = lifetime === null ? reloadMilliseconds : lifetime - Math.min(leadMilliseconds, lifetime / 2);
      this.#cached = { value, refreshAt: now + usable, expiresAt: now + (lifetime ?? reloadMilliseconds) };
      return value;
    } catch (error) {
      const failedAt = this.#clock.wallTime();
      if (cached === null || signal.aborted || failedAt >= cached.expiresAt) throw error;
      this.#cached = { ...cached, refreshAt: Math.min(failedAt + retryMilliseconds, cached.expiresAt) };
      return cached.value;
    }
  }
}
