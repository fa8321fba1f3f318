import { runImmediately, systemClock } from "../../foundation/base/mod.ts";
import type { ListeningSocket, ListenOptions } from "./listening-socket.ts";
import { listenNode } from "./node-listener.ts";
import type { FrameCalls, NewTlsServer } from "./native-addon.ts";
import type { Turn, TurnSink } from "./turn.ts";
import { WaitPolicy } from "./wait-policy.ts";

/** The I/O backend of plaintext listeners, for one event loop. */
export interface Transport {
  /** Sends a turn's output in one call. Null if each channel writes separately. */
  readonly sink: TurnSink | null;
  /** Native TLS for this transport's channels. If null, node:tls is used, with its own sockets. */
  readonly newTlsServer: NewTlsServer | null;
  /** Native WebSocket frame parsing. If null, frames are parsed in JavaScript. */
  readonly frameCalls: FrameCalls | null;
  /** Milliseconds spent waiting that the event loop counts as active time. */
  readonly waited: number;
  /** Runs a function once, after all pending input has been handled. Used by the {@link Turn}. */
  schedule(run: () => void): void;
  /** @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied` */
  listen(options: ListenOptions): Promise<ListeningSocket>;
  /** Call after all channels have closed. */
  close(): void;
}

/** The node:net transport. It is portable, but uses two to three times the CPU of the native transports. */
export const nodeTransport: Transport = {
  sink: null,
  newTlsServer: null,
  frameCalls: null,
  waited: 0,
  schedule: runImmediately,
  listen: listenNode,
  close() {},
};

/** Milliseconds by which a sleep overshoots, because Linux coalesces timers. */
const timerSlack = 0.06;

function workedMilliseconds(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** node:net with input batching: under load, the event loop sleeps up to `milliseconds` to let input accumulate. */
export class BatchingNodeTransport implements Transport {
  readonly sink = null;
  readonly newTlsServer = null;
  readonly frameCalls = null;
  waited = 0;
  readonly #policy: WaitPolicy;
  readonly #sleeper = new Int32Array(new SharedArrayBuffer(4));
  #turn: Turn | null = null;
  #inputs = 0;

  constructor(milliseconds: number) {
    this.#policy = new WaitPolicy(milliseconds, workedMilliseconds);
  }

  schedule(run: () => void): void {
    runImmediately(() => {
      run();
      this.#gather();
    });
  }

  listen(options: ListenOptions): Promise<ListeningSocket> {
    this.#turn = options.turn;
    return listenNode(options);
  }

  close(): void {}

  #gather(): void {
    const inputs = this.#turn?.inputs ?? 0;
    const now = systemClock.now();
    const wait = this.#policy.after(inputs - this.#inputs, now);
    this.#inputs = inputs;
    if (wait === 0) return;
    Atomics.wait(this.#sleeper, 0, 0, Math.max(wait - timerSlack, 0));
    this.waited += systemClock.now() - now;
  }
}
