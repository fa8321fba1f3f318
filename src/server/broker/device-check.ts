// Watches the device CA of a running broker. The lists can be long, so a thread reads them.

import { runInWorker, threadProgram } from "../../foundation/async/mod.ts";
import {
  type Clock,
  errorDetail,
  fileSignature,
  type Logger,
  pollFiles,
  type Timer,
} from "../../foundation/base/mod.ts";
import { type Config, deviceCaFolderOf, deviceListsIn } from "../../foundation/config/mod.ts";
import {
  authorityFiles,
  certificateInUse,
  crlFileIn,
  type DeviceRecord,
  isDue,
  longestLived,
} from "../../network/ca/mod.ts";
import { loginTenantsOf, secretFilesOf } from "../../security/authentication/mod.ts";
import type { CallOperation } from "../operations/mod.ts";

const program = threadProgram("device-check-thread", import.meta.url);
const hourMilliseconds = 3_600_000;

/** The result of a check. */
export interface DeviceFindings {
  /** The certificates of each user that has a certificate that is due, even if it has been renewed. */
  readonly expiring: readonly (readonly DeviceRecord[])[];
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
  #findings: DeviceFindings = { expiring: [], firstMisplaced: [], crlProblem: null };
  readonly #call: CallOperation;
  /** The last logins of the renewed devices, by serial number. */
  #logins = new Map<string, number>();
  #renewedSerials = new Set<string>();
  #due: readonly string[] = [];

  constructor(
    config: () => Config,
    call: CallOperation,
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#config = config;
    this.#call = call;
    this.#clock = clock;
    this.#logger = logger;
    this.#checking = this.#check();
    this.#timer = pollFiles(clock, () => (this.#checking = this.#checking.then(() => this.#check())));
  }

  get findings(): DeviceFindings {
    return this.#findings;
  }

  /** The devices that use a certificate that is due for renewal. */
  get due(): readonly string[] {
    return this.#due;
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
    if (signature === this.#signature) {
      if (await this.#readLogins("recent")) this.#countDue(now);
      return;
    }
    this.#signature = signature;
    try {
      const task = { program, name: "device certificate check", workerData: { folder, now, sources } };
      this.#findings = { ...before, ...(await runInWorker<Partial<DeviceFindings>>(task)) };
    } catch (error) {
      this.#findings = { ...before, crlProblem: errorDetail(error) };
    }
    const { expiring, crlProblem: reason } = this.#findings;
    if (reason !== null && reason !== before.crlProblem)
      this.#logger.error("device CA: the CRL cannot be updated", { reason });
    const renewed = expiring.filter((certificates) => !isDue(longestLived(certificates), now));
    this.#renewedSerials = new Set(renewed.flat().map(({ serial }) => serial));
    this.#logins = new Map(this.#logins.entries().filter(([serial]) => this.#renewedSerials.has(serial)));
    await this.#readLogins("all");
    this.#countDue(now);
  }

  /** Returns true if a renewed device has logged in since the last call. */
  async #readLogins(certificates: "all" | "recent"): Promise<boolean> {
    if (this.#renewedSerials.size === 0) return false;
    const found = await this.#call("lastLogins", { users: [], certificates });
    const later = [...found.certificates].filter(
      ([serial, time]) => this.#renewedSerials.has(serial) && time > (this.#logins.get(serial) ?? 0),
    );
    for (const [serial, time] of later) this.#logins.set(serial, time);
    return later.length > 0;
  }

  #countDue(now: number): void {
    const inUse = this.#findings.expiring.flatMap((certificates) => certificateInUse(certificates, this.#logins) ?? []);
    const due = inUse.filter((certificate) => isDue(certificate, now)).map(({ name }) => name);
    if (due.length > this.#due.length)
      this.#logger.warn("device certificates are due for renewal", {
        count: due.length,
        first: due.slice(0, 10).join(", "),
      });
    this.#due = due;
  }
}
