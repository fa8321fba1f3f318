import { execFile } from "node:child_process";
import type { Clock, Logger, Timer } from "../../foundation/base/mod.ts";

/** Dependencies of a {@link ServiceManager}. */
export interface ServiceManagerDependencies {
  /**
   * `NOTIFY_SOCKET`, `WATCHDOG_USEC` and `WATCHDOG_PID`, as systemd sets them (sd_notify(3), sd_watchdog_enabled(3)).
   */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Resolves if all shards respond. */
  readonly lives: () => Promise<unknown>;
}

/** Sends readiness, watchdog and shutdown notifications to systemd. Does nothing without `NOTIFY_SOCKET`. */
export class ServiceManager {
  readonly #dependencies: ServiceManagerDependencies;
  #timer: Timer | null = null;
  #isStopping = false;

  constructor(dependencies: ServiceManagerDependencies) {
    this.#dependencies = dependencies;
  }

  /** Reports that clients can connect, and starts pinging the watchdog at half its timeout. */
  async ready(): Promise<void> {
    await this.#notify(`READY=1\nMAINPID=${process.pid}`);
    const { env } = this.#dependencies;
    const microseconds = Number(env["WATCHDOG_USEC"] ?? 0);
    const isOurs = env["WATCHDOG_PID"] === undefined || Number(env["WATCHDOG_PID"]) === process.pid;
    if (microseconds > 0 && isOurs) this.#schedulePing(microseconds / 2000);
  }

  async stopping(): Promise<void> {
    this.#isStopping = true;
    this.#timer?.cancel();
    await this.#notify("STOPPING=1");
  }

  /** If a shard hangs, the pings stop and systemd restarts the broker. */
  #schedulePing(milliseconds: number): void {
    const { clock, lives } = this.#dependencies;
    this.#timer = clock.after(milliseconds, () => {
      void lives().then(async () => {
        if (this.#isStopping) return;
        await this.#notify("WATCHDOG=1");
        this.#schedulePing(milliseconds);
      });
    });
  }

  async #notify(text: string): Promise<void> {
    const { env, logger } = this.#dependencies;
    const path = env["NOTIFY_SOCKET"];
    if (path === undefined || path === "") return;
    // Loaded on demand, because only brokers under systemd need it.
    const { sendDatagram } = await import("../../network/transport/mod.ts");
    const reason = sendDatagram(path, text);
    if (reason === null) return;
    const fallbackError = await runNotify(text, env);
    if (fallbackError !== null) logger.warn("systemd notification failed", { reason, systemd_notify: fallbackError });
  }
}

/**
 * Falls back to `systemd-notify` if the native addon is unavailable, which requires `NotifyAccess=all` in the unit.
 * Resolves with an error message, or null on success.
 */
function runNotify(text: string, env: ServiceManagerDependencies["env"]): Promise<string | null> {
  return new Promise((resolve) => {
    execFile("systemd-notify", text.split("\n"), { env: { ...env } }, (error) => resolve(error?.message ?? null));
  });
}
