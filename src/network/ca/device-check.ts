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
import { deviceListsIn } from "../../foundation/config/mod.ts";
import { authorityFiles } from "./authority-folder.ts";
import { crlFileIn } from "./device-crl.ts";

const program = new URL(`./device-check-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);
const hourMilliseconds = 3_600_000;

/** The result of a check. */
export interface DeviceFindings {
  /** The number of users whose certificate is due for renewal. */
  readonly due: number;
  readonly firstDue: readonly string[];
  /** Why the CRL is outdated, or null. */
  readonly crlProblem: string | null;
}

/** Checks the device certificates and the CRL every hour and whenever their files change, until it is closed. */
export class DeviceCheck {
  readonly #folder: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #timer: Timer;
  #checking: Promise<void>;
  #signature = "";
  #findings: DeviceFindings = { due: 0, firstDue: [], crlProblem: null };

  constructor(folder: string, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#folder = folder;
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
    const [folder, before, now] = [this.#folder, this.#findings, this.#clock.wallTime()];
    const files = [...Object.values(deviceListsIn(folder)), authorityFiles(folder).keyFile, crlFileIn(folder)];
    const signature = [Math.floor(now / hourMilliseconds), ...(await Promise.all(files.map(fileSignature)))].join();
    if (signature === this.#signature) return;
    this.#signature = signature;
    try {
      this.#findings = await runInWorker({ program, name: "device certificate check", workerData: { folder, now } });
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
