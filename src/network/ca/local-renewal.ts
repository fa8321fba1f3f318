// Renews the server certificates that the broker's own CA has signed. Listeners then reload them like any other file.

import {
  type Clock,
  errorDetail,
  fileSignature,
  type Logger,
  pollFiles,
  type Timer,
} from "../../foundation/base/mod.ts";
import { type Config, tlsListeners } from "../../foundation/config/mod.ts";
import { runInWorker } from "../../foundation/async/mod.ts";
import { authorityFiles, keyTypes, readAuthority } from "./authority-folder.ts";
import { isRenewalDue, serverFiles, serverFolderOf } from "./server-folder.ts";

const program = new URL(`./renewal-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);
const hourMilliseconds = 3_600_000;

/** Dependencies of a {@link LocalRenewal}. */
export interface LocalRenewalOptions {
  /** Returns the configuration in effect. */
  readonly config: () => Pick<Config, "listeners" | "data_dir">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Checks the certificates every hour and whenever their files change, until it is closed. */
export class LocalRenewal {
  readonly #options: LocalRenewalOptions;
  readonly #timer: Timer;
  #checking: Promise<void>;
  #signature = "";
  #isFailing = false;

  constructor(options: LocalRenewalOptions) {
    this.#options = options;
    this.#checking = this.#check();
    this.#timer = pollFiles(options.clock, () => (this.#checking = this.#checking.then(() => this.#check())));
  }

  /** True while a renewal is due but impossible, usually because the CA's key is offline. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** Waits for a renewal in progress. */
  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#checking;
  }

  async #check(): Promise<void> {
    const { listeners, data_dir } = this.#options.config();
    const used = tlsListeners(listeners, null).flatMap(({ tls }) => tls.files.certificates);
    const folders = [...new Set(used.flatMap(({ certFile }) => serverFolderOf(certFile, data_dir) ?? []))];
    const files = folders.flatMap((folder) => [
      authorityFiles(folder).keyFile,
      ...keyTypes.map((type) => serverFiles(folder, type).certFile),
    ]);
    const now = this.#options.clock.wallTime();
    const signature = [Math.floor(now / hourMilliseconds), ...(await Promise.all(files.map(fileSignature)))].join();
    if (signature === this.#signature) return;
    this.#signature = signature;
    this.#isFailing = (await Promise.all(folders.map((folder) => this.#keepCurrent(folder, now)))).includes(false);
  }

  async #keepCurrent(folder: string, now: number): Promise<boolean> {
    const { logger } = this.#options;
    try {
      if (!isRenewalDue(folder, now)) return true;
      // An offline key fails here, without the cost of a thread.
      readAuthority(folder);
      await runInWorker({ program, name: "certificate renewal", workerData: { folder, now } });
      logger.info("local CA: server certificates renewed", { folder });
      return true;
    } catch (error) {
      const reason = errorDetail(error);
      logger.error("local CA: renewal failed; retrying every hour", { folder, reason });
      return false;
    }
  }
}
