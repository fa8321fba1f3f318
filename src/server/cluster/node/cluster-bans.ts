import { AkasaError, type Clock, coalesced, errorDetail } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import {
  type BanChange,
  changedBans,
  changedSuspensions,
  suspendedIn,
  type SuspensionChange,
  withSuspended,
} from "../../shard/mod.ts";
import { textKey } from "../etcd/text-key.ts";
import { bansKey } from "../etcd/etcd-keys.ts";

/** Size limit, enough for about 10,000 bans. They form one etcd value, which is rewritten on every change. */
export const sharedBanBytesMax: number = 512 * 1024;

/** Keeps the local shards up to date with the cluster-wide bans. */
export class ClusterBans {
  /** Passes changed bans to the running shards. Set by the owner of the shards. */
  onChange: (text: string) => Promise<void> = () => Promise.resolve();
  /** Reloads the bans from etcd. @throws EtcdUnavailable, EtcdError */
  readonly read: () => Promise<void> = coalesced(() => this.#read());
  readonly #client: EtcdClient;
  readonly #clock: Clock;
  /** The text is in the format of a bans file. The revision is 0 until the first change. */
  #bans = { text: "", revision: 0 };
  /** Resolves when the shards have received the latest bans. */
  #applying: Promise<void> = Promise.resolve();

  constructor(client: EtcdClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** The current bans, for a shard that is starting. */
  get text(): string {
    return this.#bans.text;
  }

  /** Reloads the bans if `revision` is newer than the local copy. @throws EtcdUnavailable, EtcdError */
  async refresh(revision: number): Promise<void> {
    if (revision > this.#bans.revision) await this.read();
  }

  /**
   * Resolves when the change is in effect on this node. Returns false if the ban to lift did not exist.
   * @throws AkasaError `usage`, `broker_unreachable`
   */
  change(change: BanChange): Promise<boolean> {
    return this.#edit((text) => changedBans(text, change, this.#clock.wallTime()));
  }

  /** Like {@link change}, for the suspended tenants. */
  changeSuspensions(change: SuspensionChange): Promise<boolean> {
    return this.#edit((text) => {
      const after = changedSuspensions(suspendedIn(text), change);
      return after && withSuspended(text, after);
    });
  }

  async #edit(edit: (text: string) => string | null): Promise<boolean> {
    try {
      const isChanged = await changeSharedBans(this.#client, edit);
      await this.read();
      await this.#applying;
      return isChanged;
    } catch (error) {
      if (error instanceof AkasaError) throw error;
      throw new AkasaError("broker_unreachable", `failed to write the change to etcd: ${errorDetail(error)}`);
    }
  }

  async #read(): Promise<void> {
    const { text, version } = await textKey(this.#client, bansKey).read();
    const bans = { text: text ?? "", revision: Number(version) };
    if (bans.revision === this.#bans.revision) return;
    this.#bans = bans;
    // Not awaited: a hung shard must not block the reconcile loop.
    this.#applying = this.onChange(bans.text);
  }
}

/**
 * Changes the bans by compare-and-swap. Returns false, and changes nothing, if `edit` returns null.
 * @throws AkasaError `usage` if the size limit would be exceeded; EtcdUnavailable, EtcdError
 */
export async function changeSharedBans(client: EtcdClient, edit: (text: string) => string | null): Promise<boolean> {
  const key = textKey(client, bansKey);
  for (;;) {
    const before = await key.read();
    const text = edit(before.text ?? "");
    if (text === null) return false;
    if (Buffer.byteLength(text) > sharedBanBytesMax) {
      throw new AkasaError(
        "usage",
        "the cluster has too many bans: lift some, or move them to the bans_file of each node",
      );
    }
    if (await key.replace(before.version, text)) return true;
  }
}
