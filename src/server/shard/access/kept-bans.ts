import { banFileBytesMax, BanList, type OperatorBan, parseBans, suspendedIn } from "../../../mqtt/admission/mod.ts";
import {
  type Clock,
  coalesced,
  finishInSlices,
  loadTextBytes,
  type Logger,
  TruncationGuard,
  WatchedFile,
  AkasaError,
} from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import { closeBannedClients } from "../../../mqtt/connection/mod.ts";
import type { Shard } from "../shard.ts";

/**
 * Reads a ban file. A missing file means no bans; the first ban creates it.
 * @throws AkasaError `file_unreadable`, or `file_malformed` with the line number
 */
export async function readBans(path: string, guard?: TruncationGuard): Promise<readonly OperatorBan[]> {
  try {
    const bytes = await loadTextBytes(path, { bytesMax: banFileBytesMax });
    guard?.check(bytes);
    return await finishInSlices(parseBans(bytes, path));
  } catch (error) {
    if (error instanceof AkasaError && error.code === "file_missing") return [];
    throw error;
  }
}

/** The operator-defined bans on one shard, from the ban file and from the cluster. */
export class OperatorBans {
  readonly #list: BanList;
  readonly #onChange: (ofCluster: string) => void;
  /** Updates must not overlap, because each yields to the event loop between steps. */
  readonly #apply = coalesced(() => this.#replace());
  #ofFile: readonly OperatorBan[] = [];
  #ofCluster = "";
  #file: WatchedFile<readonly OperatorBan[]> | null = null;

  /** @param onChange called after the list has been replaced */
  constructor(list: BanList, onChange: (ofCluster: string) => void) {
    this.#list = list;
    this.#onChange = onChange;
  }

  /** Creates a shard's bans. A new ban disconnects matching clients. */
  static of({ admission, context }: Shard, clock: Clock, { cluster }: Pick<Config, "cluster">): OperatorBans {
    const list = new BanList(() => clock.wallTime());
    admission.kept = list;
    return new OperatorBans(list, (ofCluster) => {
      if (cluster !== null) admission.suspendedTenants = suspendedIn(ofCluster);
      closeBannedClients(context);
    });
  }

  /**
   * Applies a ban file, and reloads it whenever it changes.
   * @throws AkasaError as {@link readBans}
   */
  async watch(path: string, services: { readonly clock: Clock; readonly logger: Logger }): Promise<void> {
    const fields = (bans: readonly OperatorBan[]): { readonly bans: number } => ({ bans: bans.length });
    const guard = new TruncationGuard(path);
    const options = { path, name: "ban file", read: () => this.read(path, guard), fields, stays: "the previous bans" };
    this.#file = await WatchedFile.open(options, services);
  }

  /**
   * Replaces the file's previous bans with its current bans.
   * @throws AkasaError as {@link readBans}
   */
  async read(path: string, guard?: TruncationGuard): Promise<readonly OperatorBan[]> {
    this.#ofFile = await readBans(path, guard);
    await this.#apply();
    return this.#ofFile;
  }

  /** Replaces the cluster's bans. `text` is in ban file format. */
  setOfCluster(text: string): Promise<void> {
    this.#ofCluster = text;
    return this.#apply();
  }

  async reload(): Promise<void> {
    await this.#file?.reload();
  }

  close(): void {
    this.#file?.close();
  }

  async #replace(): Promise<void> {
    const ofCluster = await finishInSlices(parseBans(this.#ofCluster, "cluster bans"));
    await finishInSlices(this.#list.replace(ofCluster.length === 0 ? this.#ofFile : [...this.#ofFile, ...ofCluster]));
    this.#onChange(this.#ofCluster);
  }
}
