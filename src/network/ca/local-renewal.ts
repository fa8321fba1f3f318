// Renews the server certificates that the broker's own CA has signed. Listeners then reload them like any other file.

import {
  type Clock,
  errorDetail,
  fileSignature,
  type Logger,
  pollFiles,
  type SharedText,
  type Timer,
} from "../../foundation/base/mod.ts";
import { type Config, tlsListeners } from "../../foundation/config/mod.ts";
import { runInWorker, threadProgram } from "../../foundation/async/mod.ts";
import { authorityFiles, keyTypes, readAuthority } from "./authority-folder.ts";
import { ClusterNames, type NameChanges, withNameChanges } from "./cluster-names.ts";
import { isRenewalDue, serverFiles, serverFolderOf, serverNamesOf } from "./server-folder.ts";

const program = threadProgram("renewal-thread", import.meta.url);
const hourMilliseconds = 3_600_000;

/** Dependencies of a {@link LocalRenewal}. */
export interface LocalRenewalOptions {
  /** Returns the configuration in effect. */
  readonly config: () => Pick<Config, "listeners" | "data_dir">;
  /** In a cluster, the certificates follow {@link ClusterNames}. */
  readonly cluster?: { readonly node: string; readonly sharedText: (id: string) => SharedText } | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Checks the certificates every hour and whenever their files change, until it is closed. */
export class LocalRenewal {
  readonly #options: LocalRenewalOptions;
  readonly #timer: Timer;
  /** A timer of its own, so that neither a renewal nor a shutdown waits for etcd. */
  readonly #namesTimer: Timer | null;
  /** The cluster's changes to the names: as last read, and as the certificates have them. */
  #wanted: NameChanges | null = null;
  #applied: NameChanges | null = null;
  #checking: Promise<void>;
  #signature = "";
  #isFailing = false;

  constructor(options: LocalRenewalOptions) {
    this.#options = options;
    this.#checking = this.#check();
    this.#timer = pollFiles(options.clock, () => (this.#checking = this.#checking.then(() => this.#check())));
    const { cluster = null } = options;
    this.#namesTimer =
      cluster && pollFiles(options.clock, () => this.#follow(new ClusterNames(cluster.sharedText), cluster.node));
  }

  /** True while a renewal is due but impossible, usually because the CA's key is offline. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** Waits for a renewal in progress. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#namesTimer?.cancel();
    await this.#checking;
  }

  async #follow(names: ClusterNames, node: string): Promise<void> {
    if (this.#folders().length === 0) return;
    try {
      const { changes, appliedOn } = await names.read();
      if (changes.added.length + changes.removed.length > 0) this.#wanted = changes;
      if (this.#applied !== null && !appliedOn.includes(node)) await names.confirm(node, this.#applied);
    } catch {
      // The node reports a lost quorum, and the next poll tries again.
    }
  }

  #folders(): string[] {
    const { listeners, data_dir } = this.#options.config();
    const used = tlsListeners(listeners, null).flatMap(({ tls }) => tls.files.certificates);
    return [...new Set(used.flatMap(({ certFile }) => serverFolderOf(certFile, data_dir) ?? []))];
  }

  async #check(): Promise<void> {
    const [folders, changes] = [this.#folders(), this.#wanted];
    const files = folders.flatMap((folder) => [
      authorityFiles(folder).keyFile,
      ...keyTypes.map((type) => serverFiles(folder, type).certFile),
    ]);
    const now = this.#options.clock.wallTime();
    const signatures = await Promise.all(files.map(fileSignature));
    const signature = JSON.stringify([Math.floor(now / hourMilliseconds), changes, signatures]);
    if (signature === this.#signature) return;
    this.#signature = signature;
    const results = await Promise.all(folders.map((folder) => this.#keepCurrent(folder, now, changes)));
    this.#isFailing = results.includes(false);
    this.#applied = this.#isFailing ? null : changes;
  }

  async #keepCurrent(folder: string, now: number, changes: NameChanges | null): Promise<boolean> {
    const { logger } = this.#options;
    try {
      if (!isRenewalDue(folder, now) && (changes === null || hasChanges(folder, changes))) return true;
      // An offline key fails here, without the cost of a thread.
      readAuthority(folder);
      await runInWorker({ program, name: "certificate renewal", workerData: { folder, now, changes } });
      logger.info("local CA: server certificates renewed", { folder });
      return true;
    } catch (error) {
      const reason = errorDetail(error);
      logger.error("local CA: renewal failed; retrying every hour", { folder, reason });
      return false;
    }
  }
}

function hasChanges(folder: string, changes: NameChanges): boolean {
  const names = serverNamesOf(folder);
  return withNameChanges(names, changes).join() === names.join();
}
