import {
  afterDeadline,
  type Clock,
  type Denials,
  networkOf,
  type Timer,
  type ExplainProtocol,
} from "../../foundation/base/mod.ts";
import type { HandshakeCounters, HandshakeFailure } from "./handshake-counters.ts";

/** Options of {@link PendingHandshakes}. */
export interface HandshakeOptions {
  /** Name of the listener, for the log. */
  readonly name: string;
  readonly clock: Clock;
  readonly denials: Denials;
  readonly explainProtocol?: ExplainProtocol | undefined;
  readonly counters: HandshakeCounters;
  /** Timeout for all handshakes that precede MQTT. */
  readonly timeoutMilliseconds: number;
  /** Maximum number of concurrent handshakes. */
  readonly pendingMax: number;
  /** Returns the handshake limit for an address (for IPv6, its /64). Default: no per-address limit. */
  readonly pendingOf?: (address: string) => number;
}

/** Milliseconds that a client has to close its side after we closed ours. */
const lingerMilliseconds = 2000;

/** At the limit, a handshake of this age gives way, so that a long timeout does not make a listener easier to block. */
const evictableMilliseconds = 10_000;

/** A connection whose handshakes are in progress. */
export interface PendingHandshake {
  readonly explainProtocol?: ExplainProtocol | undefined;
  /** Ends the handshake, after success or a disconnect by the client. Idempotent. */
  over(): void;
  /** Applies the per-address limit to the client's real address. Returns false if it rejects the connection. */
  comesFrom(address: string): boolean;
  /** Closes the connection and counts the failure. Does nothing if the handshake has ended. */
  refuse(reason: HandshakeFailure, detail: string, unverifiedName?: string | null): void;
  /** Like {@link refuse}, but leaves the client time to read the error. */
  dismiss(reason: HandshakeFailure, detail: string, unverifiedName?: string | null): void;
}

/**
 * Tracks connections during the PROXY, TLS and WebSocket handshakes. Limits their number and duration, so that clients
 * that never finish cannot exhaust resources.
 */
export class PendingHandshakes {
  readonly #options: HandshakeOptions;
  readonly #pending = new Set<PendingHandshake & { readonly close: () => void; readonly startedAt: number }>();
  /** Number of handshakes per network, for networks that have a limit. */
  readonly #byNetwork = new Map<string, number>();

  constructor(options: HandshakeOptions) {
    this.#options = options;
  }

  /**
   * Registers a connection. If the limit is reached and no handshake can be evicted, closes it and returns null.
   * @param address for the log
   * @param close closes the connection immediately
   * @param end closes our direction once all output is sent
   */
  enter(address: () => string, close: () => void, end: () => void = close): PendingHandshake | null {
    const { clock, counters, timeoutMilliseconds, pendingMax } = this.#options;
    if (this.#pending.size >= pendingMax && !this.#evictOldest()) {
      this.#refused("too_many", `${pendingMax} handshakes are already pending`, address);
      close();
      return null;
    }
    let timer: Timer | null = null;
    let network: string | null = null;
    const over = (): void => {
      if (!this.#pending.delete(handshake)) return;
      timer?.cancel();
      if (network !== null) this.#count(network, -1);
      counters.pending = this.#pending.size;
    };
    const refuse = (reason: HandshakeFailure, detail: string, unverifiedName?: string | null): void => {
      if (!this.#pending.has(handshake)) return;
      over();
      this.#refused(reason, detail, address, unverifiedName);
      close();
    };
    const dismiss = (reason: HandshakeFailure, detail: string, unverifiedName?: string | null): void => {
      if (!this.#pending.has(handshake)) return;
      over();
      this.#refused(reason, detail, address, unverifiedName);
      end();
      clock.after(lingerMilliseconds, close);
    };
    const comesFrom = (from: string): boolean => {
      const max = this.#options.pendingOf?.(from) ?? Infinity;
      if (max === Infinity) return true;
      network = networkOf(from);
      if (this.#count(network, 1) <= max) return true;
      refuse("too_many", `${max} handshakes from this address are already pending`);
      return false;
    };
    const { explainProtocol } = this.#options;
    const handshake = { explainProtocol, over, refuse, dismiss, comesFrom, close, startedAt: clock.now() };
    timer = afterDeadline(clock, timeoutMilliseconds, () =>
      refuse("timeout", `handshake not completed within ${timeoutMilliseconds} ms`),
    );
    this.#pending.add(handshake);
    counters.pending = this.#pending.size;
    return handshake;
  }

  /** Aborts all pending handshakes. */
  clear(): void {
    for (const handshake of this.#pending) {
      handshake.over();
      handshake.close();
    }
  }

  #evictOldest(): boolean {
    const [oldest] = this.#pending;
    if (oldest === undefined || this.#options.clock.now() - oldest.startedAt < evictableMilliseconds) return false;
    oldest.refuse("timeout", `handshake not completed within ${evictableMilliseconds} ms while at max_handshakes`);
    return true;
  }

  #count(network: string, more: number): number {
    const count = (this.#byNetwork.get(network) ?? 0) + more;
    if (count === 0) this.#byNetwork.delete(network);
    else this.#byNetwork.set(network, count);
    return count;
  }

  #refused(reason: HandshakeFailure, detail: string, address: () => string, unverifiedName?: string | null): void {
    const { counters, denials, name: listener } = this.#options;
    counters.failed[reason]++;
    denials.report("connection refused before MQTT", () => ({
      action: "connect",
      clientId: null,
      ...(typeof unverifiedName === "string" ? { unverifiedName } : {}),
      address: address(),
      listener,
      reasonCode: null,
      reason: `${reason}: ${detail}`,
    }));
  }
}
