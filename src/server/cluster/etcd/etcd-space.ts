import type { Clock } from "../../../foundation/base/mod.ts";
import { compactedCode, type EtcdClient, EtcdError } from "./etcd-client.ts";
import { allWith, encoded, keyPrefix, numberOf, Prefix, prefixEnd, readKeys, transact } from "./etcd-keys.ts";
import { statusOf } from "./etcd-members.ts";

/** The size of an etcd member's database. */
export interface EtcdUsage {
  /** Size of the file, which etcd compares with the quota. Only defragmentation shrinks it. */
  readonly fileBytes: number;
  /** The part of the file that compaction has not freed. */
  readonly usedBytes: number;
  readonly quotaBytes: number;
  /** True while the NOSPACE alarm is active. etcd then accepts only reads, deletions and lease renewals. */
  readonly hasAlarm: boolean;
  /** True if the member knows no leader, usually because it cannot reach a majority. */
  readonly isLeaderless?: boolean;
}

/**
 * The outcome of {@link EtcdSpace.clearAlarm}. `shared`: etcd is external and also holds another application's keys.
 */
export type AlarmOutcome = "cleared" | "stillFull" | "shared";

/** Options of an {@link EtcdSpace}. */
export interface EtcdSpaceOptions {
  readonly client: EtcdClient;
  readonly clock: Clock;
  /** True if Akasa runs the members itself. */
  readonly isManaged: boolean;
}

/** etcd's default, which is assumed if a member does not publish its quota. */
const defaultQuotaBytes = 2 * 1024 ** 3;

/** Interval at which the quota is read again, because members can restart with another one. */
const quotaMilliseconds = 60_000;

/** Timeout of a compaction or defragmentation, which rewrites up to several gigabytes. */
const rewriteMilliseconds = 120_000;

/** Share of the quota below which the alarm is cleared. Any closer, and the next write would raise it again. */
const clearedShareMax = 0.95;

/** Measures and frees space in etcd. All methods throw EtcdUnavailable or EtcdError. */
export class EtcdSpace {
  readonly #options: EtcdSpaceOptions;
  #quotaBytes = defaultQuotaBytes;
  #quotaReadAt = -Infinity;

  constructor(options: EtcdSpaceOptions) {
    this.#options = options;
  }

  /** The usage of the member that this node talks to. Needs no quorum. */
  async usage(): Promise<EtcdUsage> {
    const { client, clock } = this.#options;
    const { dbSize = 0, dbSizeInUse = 0, errors = [], leader = "0" } = await statusOf(client);
    if (clock.now() - this.#quotaReadAt >= quotaMilliseconds) {
      this.#quotaReadAt = clock.now();
      this.#quotaBytes = (await quotaOf(client)) ?? this.#quotaBytes;
    }
    const sizes = { fileBytes: Number(dbSize), usedBytes: Number(dbSizeInUse), quotaBytes: this.#quotaBytes };
    return { ...sizes, hasAlarm: errors.some((error) => error.includes("NOSPACE")), isLeaderless: leader === "0" };
  }

  /** Discards the history before a revision. */
  async compact(revision: number): Promise<void> {
    try {
      await this.#options.client.call("/v3/kv/compaction", { revision: `${revision}` });
    } catch (error) {
      // Another node has already compacted this revision.
      if (!(error instanceof EtcdError) || error.code !== compactedCode) throw error;
    }
  }

  /**
   * Deletes the parts that are older than their node's latest log entry, and that no future record can refer to.
   * Readers find them in the history until it is compacted.
   */
  async deleteStaleParts(): Promise<void> {
    const { client } = this.#options;
    for (const entry of await readKeys(client, { ...allWith(Prefix.log), keys_only: true })) {
      const parts = allWith(`${Prefix.part}${numberOf(entry, Prefix.log)}/`);
      const compare = [{ ...parts, target: "MOD", result: "LESS", mod_revision: entry.mod_revision }];
      await transact(client, [{ request_delete_range: parts }], compare);
    }
  }

  /**
   * Shrinks the files of managed members. Does nothing while any member is down, because a member does not serve
   * requests during its defragmentation, and the others must keep their quorum.
   */
  async shrink(): Promise<boolean> {
    if (!this.#options.isManaged) return false;
    await this.#eachMember(statusOf);
    await this.#eachMember(defragment);
    return true;
  }

  /** Defragments all running members, and disarms the NOSPACE alarm if they are then below their quotas. */
  async clearAlarm(): Promise<AlarmOutcome> {
    const { client, isManaged } = this.#options;
    if (!isManaged && (await this.#hasForeignKeys())) return "shared";
    const shares = await this.#eachMember(async (member) => {
      // A member that is down raises the alarm again if its file is too large when it returns.
      if ((await statusOf(member).catch(() => null)) === null) return 0;
      await defragment(member);
      return Number((await statusOf(member)).dbSize ?? 0) / ((await quotaOf(member)) ?? this.#quotaBytes);
    });
    if (shares.some((share) => share > clearedShareMax)) return "stillFull";
    const { alarms = [] } = (await client.call("/v3/maintenance/alarm", { action: "GET" })) as {
      readonly alarms?: readonly { readonly memberID?: string; readonly alarm?: string }[];
    };
    for (const alarm of alarms.filter((each) => each.alarm === "NOSPACE"))
      await client.call("/v3/maintenance/alarm", { ...alarm, action: "DEACTIVATE" });
    return "cleared";
  }

  async #hasForeignKeys(): Promise<boolean> {
    // As the end of a range, the zero byte means "all following keys".
    const ranges = [["\0", keyPrefix] as const, [prefixEnd(keyPrefix), "\0"] as const];
    for (const [from, to] of ranges) {
      const range = { key: encoded(from), range_end: encoded(to), keys_only: true, limit: "1" };
      if ((await readKeys(this.#options.client, range)).length > 0) return true;
    }
    return false;
  }

  /** Runs `work` for one member at a time, with a client that cannot fail over to another member. */
  async #eachMember<T>(work: (member: EtcdClient) => Promise<T>): Promise<T[]> {
    const { client } = this.#options;
    const results: T[] = [];
    for (const url of client.settings.urls) {
      using member = client.limitedTo([url]);
      results.push(await work(member));
    }
    return results;
  }
}

/** Before version 3.6, etcd publishes its quota only as a metric. Returns null if that is unavailable. */
async function quotaOf(client: EtcdClient): Promise<number | null> {
  const metrics = await client.readMetrics().catch(() => "");
  const bytes = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(metrics)?.[1]);
  // A negative quota disables the limit.
  return bytes > 0 ? bytes : bytes < 0 ? Infinity : null;
}

async function defragment(member: EtcdClient): Promise<void> {
  await member.call("/v3/maintenance/defragment", {}, rewriteMilliseconds);
}
