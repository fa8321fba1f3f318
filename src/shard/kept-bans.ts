import { BanList, banFileBytesMax, type KeptBan, parseBans } from "../admission/mod.ts";
import {
  type Clock,
  coalesced,
  finishInSlices,
  loadTextBytes,
  type Logger,
  WatchedFile,
  WorldError,
} from "../base/mod.ts";
import { closeShutOut } from "../connection/mod.ts";
import type { Shard } from "./shard.ts";

/**
 * The bans in a file; none where there is no such file, which is made with the first ban.
 * @throws WorldError `file_unreadable`, or `file_malformed` with the number of the bad line
 */
export async function readBans(path: string): Promise<readonly KeptBan[]> {
  try {
    return await finishInSlices(parseBans(await loadTextBytes(path, { bytesMax: banFileBytesMax }), path));
  } catch (error) {
    if (error instanceof WorldError && error.code === "file_missing") return [];
    throw error;
  }
}

/** The bans that people have made, on one shard: those of its file, and those of its cluster. */
export class KeptBans {
  readonly #list: BanList;
  readonly #onChange: () => void;
  /** One after the other: clients are served between the steps of each. */
  readonly #apply = coalesced(() => this.#replace());
  #ofFile: readonly KeptBan[] = [];
  #ofCluster = "";
  #file: WatchedFile<readonly KeptBan[]> | null = null;

  /** @param onChange runs when the list has others */
  constructor(list: BanList, onChange: () => void) {
    this.#list = list;
    this.#onChange = onChange;
  }

  /** Those of a shard: who is connected when a ban comes is disconnected. */
  static of({ admission, context }: Shard, clock: Clock): KeptBans {
    const list = new BanList(() => clock.wallTime());
    admission.kept = list;
    return new KeptBans(list, () => closeShutOut(context));
  }

  /**
   * Shuts out whom a file names, now and whenever it changes.
   * @throws WorldError as {@link readBans}
   */
  async watch(path: string, services: { readonly clock: Clock; readonly logger: Logger }): Promise<void> {
    const fields = (bans: readonly KeptBan[]): { readonly bans: number } => ({ bans: bans.length });
    const options = { path, name: "ban file", read: () => this.read(path), fields, stays: "the bans from before" };
    this.#file = await WatchedFile.open(options, services);
  }

  /**
   * Puts the bans in a file in the place of those that it had.
   * @throws WorldError as {@link readBans}
   */
  async read(path: string): Promise<readonly KeptBan[]> {
    this.#ofFile = await readBans(path);
    await this.#apply();
    return this.#ofFile;
  }

  /** These are the bans of the cluster now, as a file would have them. */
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
    const ofCluster = await finishInSlices(parseBans(this.#ofCluster, "the bans of the cluster"));
    await finishInSlices(this.#list.replace(ofCluster.length === 0 ? this.#ofFile : [...this.#ofFile, ...ofCluster]));
    this.#onChange();
  }
}
