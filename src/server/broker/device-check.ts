// Watches the device CA of a running broker. The lists can be long, so a thread reads them.

import { runInWorker } from "../../foundation/async/mod.ts";
import {
  type Clock,
  errorDetail,
  fileSignature,
  type Logger,
  pollFiles,
  type Timer,
} from "../../foundation/base/mod.ts";
import { type Config, deviceCaFolderOf, deviceListsIn } from "../../foundation/config/mod.ts";
import { authorityFiles, crlFileIn } from "../../network/ca/mod.ts";
import { loginTenantsOf, secretFilesOf } from "../../security/authentication/mod.ts";

const program = new URL(`./device-check-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);
const hourMilliseconds = 3_600_000;

/** The result of a check. */
export interface DeviceFindings {
  /** The number of users whose certificate is due for renewal. */
  readonly due: number;
  readonly firstDue: readonly string[];
  /** The first users whose certificates log in outside their tenants. */
  readonly firstMisplaced: readonly string[];
  /** Why the CRL is outdated, or null. */
  readonly crlProblem: string | null;
}

/** Checks the device certificates and the CRL every hour and whenever their files change, until it is closed. */
export class DeviceCheck {
  readonly #config: () => Config;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #timer: Timer;
  #checking: Promise<void>;
  #signature = "";
  #findings: DeviceFindings = { due: 0, firstDue: [], firstMisplaced: [], crlProblem: null };

  constructor(config: () => Config, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#config = config;
    this.#clock = clock;
    this.#logger = logger;
    this.#checking = this.#check();
    this.#timer = pollFiles(clock, () => (this.#checking = this.#checking.then(() => this.#check())));
  }

  get findings(): DeviceFindings {
    return this.#findings;
  }

  /** Waits for a check in progress. */
  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#checking;
  }

  async #check(): Promise<void> {
    const [config, before, now] = [this.#config(), this.#findings, this.#clock.wallTime()];
    const folder = deviceCaFolderOf(config.data_dir);
    const sources = { secrets: secretFilesOf(config), loginTenants: loginTenantsOf(config) };
    const files = [
      ...Object.values(deviceListsIn(folder)),
      authorityFiles(folder).keyFile,
      crlFileIn(folder),
      ...sources.secrets.map(({ path }) => path),
    ];
    const signature = [
      Math.floor(now / hourMilliseconds),
      JSON.stringify(sources),
      ...(await Promise.all(files.map(fileSignature))),
    ].join();
    if (signature === this.#signature) return;
    this.#signature = signature;
    try {
      const task = { program, name: "device certificate check", workerData: { folder, now, sources } };
      this.#findings = { ...before, ...(await runInWorker<Partial<DeviceFindings>>(task)) };
    } catch (error) {
      this.#findings = { ...before, crlProblem: errorDetail(error) };
    }
    const { due: count, firstDue, crlProblem: reason } = this.#findings;
    if (count > before.due)
      this.#logger.warn("device certificates are due for renewal", { count, first: firstDue.join(", ") });
    if (reason !== null && reason !== before.crlProblem)
      this.#logger.error("device CA: the CRL cannot be updated", { reason });
  }
}
