import type { RequestSignal } from "../daemon/mod.ts";
import type { EventEmitter } from "node:events";

import { ExitCode } from "./exit-code.ts";

/** The part of `process` that signal handling needs. */
export interface SignalSource extends Pick<EventEmitter, "on"> {
  readonly platform: NodeJS.Platform;
  exit(code: number): void;
  /** Seconds since the process started. */
  uptime(): number;
}

/** Under npm, one Ctrl-C arrives twice: from the terminal and from npm. Signals within this interval count as one. */
const samePressSeconds = 0.5;

const requestSignals: readonly RequestSignal[] = ["SIGHUP", "SIGUSR1", "SIGUSR2"];

/**
 * Catches signals from the start of the process. Without a listener each would terminate it, and SIGUSR1 would start
 * the Node.js inspector. Signals that arrive during startup are handled afterwards.
 */
export class BrokerSignals {
  /**
   * Resolves at the first SIGTERM or SIGINT, or when a Windows console is closed. A second SIGTERM or SIGINT terminates
   * the process immediately.
   */
  readonly stop: Promise<string>;
  readonly #waiting = new Set<RequestSignal>();
  #act: ((signal: RequestSignal) => void) | null = null;

  constructor(source: SignalSource) {
    const { promise, resolve } = Promise.withResolvers<string>();
    this.stop = promise;
    let firstSignalAt: number | null = null;
    const isWindows = source.platform === "win32";
    // SIGBREAK is Ctrl-Break.
    for (const name of ["SIGTERM", "SIGINT", ...(isWindows ? ["SIGBREAK"] : [])]) {
      source.on(name, () => {
        firstSignalAt ??= source.uptime();
        if (source.uptime() - firstSignalAt > samePressSeconds) source.exit(ExitCode.failure);
        resolve(name);
      });
    }
    // Windows has no request signals. Its SIGHUP means that the console was closed, and that the process is killed in a
    // few seconds. A shutdown that has already begun may use that time too.
    if (isWindows) source.on("SIGHUP", () => resolve("SIGHUP"));
    else for (const name of requestSignals) source.on(name, () => this.#request(name));
  }

  /** Calls `act` for each future request, and immediately for each kind of signal that is already pending. */
  serve(act: (signal: RequestSignal) => void): void {
    this.#act = act;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const signal of waiting) act(signal);
  }

  #request(signal: RequestSignal): void {
    if (this.#act === null) this.#waiting.add(signal);
    else this.#act(signal);
  }
}
