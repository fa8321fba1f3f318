import type { Clock, Timer } from "../base/mod.ts";

/** Options of one call. */
export interface CallOptions<Reply> {
  /** Identifies the receiver, so that {@link PendingCalls.resolveAll} can end only its calls. */
  readonly peer?: number;
  /** The call resolves with `reply` if no reply arrives in time. Default: no timeout. */
  readonly timeout?: { readonly clock: Pick<Clock, "after">; readonly milliseconds: number; readonly reply: Reply };
}

interface PendingCall<Reply> extends PromiseWithResolvers<Reply> {
  readonly peer: number | undefined;
  readonly timer: Timer | undefined;
}

/**
 * Matches replies to requests by id, for calls to another thread, shard or node. The owner encodes and transports the
 * messages. Ids are unsigned 32-bit integers that wrap around. A reply with an unknown id is late and is ignored.
 */
export class PendingCalls<Reply> {
  readonly #calls = new Map<number, PendingCall<Reply>>();
  #lastId = 0;

  /** Passes a new id to `send` and returns the reply. Rejects if `send` throws. */
  call(send: (id: number) => void, { peer, timeout }: CallOptions<Reply> = {}): Promise<Reply> {
    const id = (this.#lastId = (this.#lastId + 1) >>> 0);
    const timer = timeout?.clock.after(timeout.milliseconds, () => this.resolve(id, timeout.reply));
    const call = { ...Promise.withResolvers<Reply>(), peer, timer };
    this.#calls.set(id, call);
    try {
      send(id);
    } catch (error) {
      this.reject(id, error);
    }
    return call.promise;
  }

  resolve(id: number, reply: Reply): void {
    this.#take(id)?.resolve(reply);
  }

  reject(id: number, error: unknown): void {
    this.#take(id)?.reject(error);
  }

  /** Resolves all pending calls, or only the calls to `peer`. */
  resolveAll(reply: Reply, peer?: number): void {
    for (const [id, call] of this.#calls) if (peer === undefined || call.peer === peer) this.resolve(id, reply);
  }

  rejectAll(error: unknown): void {
    for (const id of this.#calls.keys()) this.reject(id, error);
  }

  #take(id: number): PendingCall<Reply> | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    call?.timer?.cancel();
    return call;
  }
}
