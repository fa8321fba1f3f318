// Keeps the process of the local etcd member running, on a version that is compatible with its cluster.
import type { Timer } from "../../../foundation/base/mod.ts";
import { RestartBackoff } from "../../../foundation/async/mod.ts";
import { recordDataVersion } from "./data-version.ts";
import { EtcdProcess, type MemberSettings } from "./etcd-process.ts";
import { oldestMinor } from "./etcd-programs.ts";
import { FrozenLeaderWatch, readContextSwitches } from "./frozen-leader.ts";
import { hasMemberData } from "./member-config.ts";
import { isDataFailure } from "./member-damage.ts";
import { type MemberOptions, programForRestart } from "./member-startup.ts";

/** Short delays, because the cluster may not tolerate another failure while this member is down. */
const restartBackoff = { quietMilliseconds: 30_000, pauseMillisecondsMin: 500, pauseMillisecondsMax: 8000 };

/** Exits because of the data, in close succession, after which the data counts as damaged. */
const dataFailuresMax = 3;

/** One identity of the local etcd member. Restarts its process with a backoff until it is stopped. */
export class LocalMember {
  /** The settings of the latest start. */
  settings: MemberSettings;
  readonly #options: MemberOptions;
  readonly #onExit: () => void;
  readonly #backoff: RestartBackoff;
  #process: EtcdProcess | null = null;
  #restartTimer: Timer | null = null;
  #dataFailures = 0;
  #hasServed = false;
  #isStopped = false;

  /** @param onExit called after each unexpected exit; may stop the member */
  constructor(options: MemberOptions, settings: MemberSettings, onExit: () => void) {
    this.#options = options;
    this.settings = settings;
    this.#onExit = onExit;
    this.#backoff = new RestartBackoff(options.clock, restartBackoff);
    if (settings.program.minor === oldestMinor) {
      const advice = "install a current etcd, and run akasa cluster upgrade-etcd";
      options.logger.warn("etcd 3.4 is outdated: a stalled disk on one node can disconnect all clients", { advice });
    }
    void this.#run(() => Promise.resolve(settings));
  }

  /** True if the member keeps exiting because of its data. */
  get isDamaged(): boolean {
    return this.#dataFailures >= dataFailuresMax;
  }

  /** Call when the member has served a request. */
  noteHealthy(): void {
    this.#hasServed = true;
    this.#dataFailures = 0;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#restartTimer?.cancel();
    await this.#process?.stop();
  }

  /** Stops at once. A clean shutdown would wait for the streams of etcd's clients, without serving them. */
  kill(): Promise<void> {
    this.#process?.kill();
    return this.stop();
  }

  async #run(plan: () => Promise<MemberSettings>): Promise<void> {
    const { clock, logger } = this.#options;
    const reason = await this.#runOnce(plan).catch(String);
    const isLost = this.#hasServed && !(await hasMemberData(this.settings.folder));
    if (!this.#isStopped) this.#onExit();
    if (this.#isStopped) return;
    this.#dataFailures = isLost || isDataFailure(reason) ? this.#dataFailures + 1 : 0;
    const wait = this.#backoff.next();
    const fields = wait === 0 ? { reason } : { reason, nextTrySeconds: wait / 1000 };
    logger.error("local etcd member exited; restarting", fields);
    this.#restartTimer = clock.after(wait, () => void this.#run(() => this.#planRestart()));
  }

  /** Resolves with the exit reason. */
  async #runOnce(plan: () => Promise<MemberSettings>): Promise<string> {
    const { clock, logger } = this.#options;
    this.settings = await plan();
    const { folder, program, client } = this.settings;
    if (!this.#isStopped) await recordDataVersion(folder, program.minor);
    if (this.#isStopped) return "stopped";
    this.#process = new EtcdProcess(this.settings, { clock, logger });
    logger.info("local etcd member started", { url: client, version: program.version, pid: this.#process.pid ?? 0 });
    const readSwitches = (): number | null => readContextSwitches(this.#process?.pid ?? 0);
    using watch = new FrozenLeaderWatch({ client: this.#options.client, url: client, readSwitches, clock });
    watch.start(() => {
      if (this.#isStopped) return;
      logger.warn("local etcd member is frozen and has missed a leader election; killing it");
      this.#process?.kill();
    });
    return await this.#process.ended;
  }

  async #planRestart(): Promise<MemberSettings> {
    const { settings } = this;
    // A package manager may have replaced the executable since the last start.
    const program = await programForRestart(this.#options, settings.folder);
    // Never bootstrap a member again once it has had data. If the data is gone, it would rejoin empty under its old ID.
    const hasBegun = this.#hasServed || (await hasMemberData(settings.folder));
    return { ...settings, program, beginning: hasBegun ? { kind: "again" } : settings.beginning };
  }
}
