import { assert, type Clock, type Logger, pause } from "../../../foundation/base/mod.ts";
import { backoffMilliseconds } from "../../../foundation/async/mod.ts";
import { majorityOf } from "../etcd/etcd-members.ts";
import type { AlarmOutcome, EtcdSpace, EtcdUsage } from "../etcd/etcd-space.ts";
import type { ClusterState, Progress } from "../node/membership.ts";
import type { NodeLog } from "./node-log.ts";
import type { ReplicatedWriter } from "./replicated-writer.ts";
import {
  allowsSingleCopy,
  budgetBytes,
  compactionRevision,
  type ReplicaPosition,
  roomBytes,
} from "./retention-policy.ts";
import { storageNodes } from "./snapshot-copy.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** The part of the cluster state that decides how much log is retained. */
export interface RetentionState extends Pick<
  ClusterState,
  "revision" | "end" | "list" | "progress" | "log" | "witness" | "singleCopyDefault"
> {
  readonly nodes: ReadonlyMap<number, { readonly run: string; readonly isReady: boolean }>;
}

/** A node's response to a direct request for its flushed position. */
export interface FlushedReport {
  /** Null while the node does not apply the log. */
  readonly flushed: number | null;
  /** True if the node has claimed the job of clearing the alarm. */
  readonly isMaintainer: boolean;
}

/** Options of a {@link LogRetention}. */
export interface LogRetentionOptions {
  /** This node's index in the node list. */
  readonly index: number;
  /** `cluster.allow_single_copy`. Default: null. */
  readonly singleCopy?: boolean | null;
  readonly space: Pick<EtcdSpace, keyof EtcdSpace>;
  readonly membership: { read(): Promise<RetentionState>; note(progress: Progress): Promise<void> };
  readonly log: Pick<NodeLog, "setRoom">;
  /** Asks another node for its position without going through etcd. Resolves with null if it does not respond. */
  readonly askFlushed: (node: number, state: RetentionState) => Promise<FlushedReport | null>;
  /** Returns the number of connected clients, which is part of a progress report. */
  readonly clients: () => number;
  /** See `QuietWatch`. Default: never. */
  readonly isQuiet?: (() => boolean) | undefined;
  /** Called after each check that finds the NOSPACE alarm. */
  readonly onAlarm: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Why durable writes are rejected: the log is at its limit, or etcd has raised its alarm; see {@link AlarmOutcome}. */
export type SpaceProblem = "logFull" | "alarm" | Exclude<AlarmOutcome, "cleared">;

/** Interval between progress reports, normally and while the log exceeds its budget. */
const reportMilliseconds = { normal: 5000, urgent: 500 } as const;

/** How long a report waits for an fsync, which never finishes on a failing disk. */
const flushMilliseconds = 1000;

/** Revisions without a log record after which a replica advances its position, so that they can be compacted. */
const idleRevisionsMax = 1000;

/** The most that one revision adds to the log. */
const revisionBytesMax = 512 * 1024;

/** Growth of the log whose check can wait: an eighth of the budget, or this many bytes if that is more. */
const uncheckedBytesMin = 4 * revisionBytesMax;

/** Delays between attempts to clear the alarm while nothing more can be compacted. */
const alarmBackoff = [1000, 300_000] as const;

/** Minimum interval between two defragmentations without an alarm. */
const shrinkMilliseconds = 60_000;

/**
 * Keeps etcd from filling up: reports this node's flushed position, compacts the log, limits appends, and recovers from
 * the NOSPACE alarm. Runs independently of the shards, which cannot start while the log is full.
 */
export class LogRetention {
  /** The local replica; null while this node does not apply the log. Set by the owner. */
  replica: Pick<ReplicatedWriter, "position" | "flushed" | "flush" | "checkProgress" | "statistics" | "state"> | null =
    null;
  /** True once this incarnation has started to register, and may report its progress. Set by the owner. */
  isJoined = false;
  /** The result of the latest check; null before the first one. */
  usage: EtcdUsage | null = null;
  /** See `ClusterStatus.logRatio`. */
  ratio = 0;
  /** True once the first check has a result or has failed. */
  hasChecked = false;
  readonly #options: LogRetentionOptions;
  #report = { time: -Infinity, usedBytes: 0, flushed: 0 };
  /** etcd logs a warning if the same compaction is requested twice. */
  #compactedTo = 0;
  /** The size of the snapshot that the retained log saves a stopped node; see {@link budgetBytes}. */
  #snapshotBytes = 0;
  /** Since when the log has been at its limit; null while there is room. */
  #fullSince: number | null = null;
  /** The failed attempts to clear the current alarm; null if there were none. */
  #attempts: { readonly count: number; readonly nextAt: number; readonly outcome: AlarmOutcome } | null = null;
  #isMaintainer = false;
  #shrunkAt = -Infinity;
  #logged: SpaceProblem | null = null;
  /** The time of the latest successful check, and the replica's position before it. */
  #checked = { time: -Infinity, position: 0 };
  #closed = false;

  constructor(options: LogRetentionOptions) {
    this.#options = options;
  }

  get problem(): SpaceProblem | null {
    const outcome = this.#attempts?.outcome ?? "cleared";
    if (this.usage?.hasAlarm === true) return outcome === "cleared" ? "alarm" : outcome;
    return this.#fullSince !== null && this.#options.clock.now() - this.#fullSince >= timeouts.progress
      ? "logFull"
      : null;
  }

  /** This node's response to {@link LogRetentionOptions.askFlushed}. */
  get report(): FlushedReport {
    return { flushed: this.replica?.flushed ?? null, isMaintainer: this.#isMaintainer };
  }

  /** Runs until {@link close}. Never rejects. */
  async run(): Promise<void> {
    const { clock, logger } = this.#options;
    while (!this.#closed) {
      if (this.#isCheckDue()) {
        await this.#check().catch((error: unknown) => logger.debug("log retention failed", { error: String(error) }));
      }
      await pause(clock, pollMilliseconds.normal);
    }
  }

  close(): void {
    this.#closed = true;
  }

  #isCheckDue(): boolean {
    const { usage, replica } = this;
    if (usage === null || usage.hasAlarm || usage.usedBytes > budgetBytes(usage)) return true;
    const { time, position } = this.#checked;
    const growthBytesMax = ((replica?.position ?? Infinity) - position) * revisionBytesMax;
    if (growthBytesMax >= Math.max(uncheckedBytesMin, budgetBytes(usage) / 8)) return true;
    const { clock, isQuiet } = this.#options;
    return clock.now() - time >= pollMilliseconds.idle && (isQuiet?.() !== true || this.#isReportDue(usage));
  }

  async #check(): Promise<void> {
    const { space, log, clock, onAlarm } = this.#options;
    const position = this.replica?.position ?? 0;
    const usage = await space.usage().catch((error: unknown) => {
      this.hasChecked = true;
      throw error;
    });
    if (this.#closed) return;
    this.usage = usage;
    this.ratio = usage.usedBytes / (usage.usedBytes + roomBytes(usage));
    this.#checked = { time: clock.now(), position };
    this.hasChecked = true;
    log.setRoom(roomBytes(usage));
    this.#fullSince = roomBytes(usage) > 0 ? null : (this.#fullSince ?? clock.now());
    this.#logChange(usage);
    if (usage.hasAlarm) {
      onAlarm();
      return this.#recover(usage);
    }
    this.#attempts = null;
    this.#isMaintainer = false;
    if (this.isJoined && this.replica !== null && this.#isReportDue(usage)) await this.#trim(usage);
  }

  #logChange({ usedBytes, quotaBytes }: EtcdUsage): void {
    const { logger } = this.#options;
    const { problem } = this;
    if (problem === this.#logged) return;
    this.#logged = problem;
    if (problem === null) logger.info("etcd has space again");
    else logger.error(spaceMessages[problem], { usedBytes, quotaBytes });
  }

  #isReportDue(usage: EtcdUsage): boolean {
    const { usedBytes } = usage;
    this.#report.usedBytes = Math.min(this.#report.usedBytes, usedBytes);
    const interval =
      usedBytes > budgetBytes(usage, this.#snapshotBytes) ? reportMilliseconds.urgent : reportMilliseconds.normal;
    return this.#hasGrown(usage) || this.#options.clock.now() - this.#report.time >= interval;
  }

  /** True if the log grows so fast that reports at the normal interval would let it exceed its budget. */
  #hasGrown(usage: EtcdUsage): boolean {
    return usage.usedBytes - this.#report.usedBytes >= budgetBytes(usage) / 4;
  }

  /** Reports this node's progress, and compacts the log as far as the reports of all nodes allow. */
  async #trim(usage: EtcdUsage): Promise<void> {
    const { membership, space, clients, clock, index } = this.#options;
    const isOverBudget = usage.usedBytes > budgetBytes(usage, this.#snapshotBytes);
    if (isOverBudget) await space.deleteStaleParts();
    const before = await membership.read();
    const { replica } = this;
    if (replica === null || this.#closed) return;
    const isIdle = before.revision - replica.position >= idleRevisionsMax;
    // Under steady load, the replica flushes often enough by itself.
    if (isOverBudget || this.#hasGrown(usage) || replica.flushed === this.#report.flushed)
      await this.#flush(isOverBudget || isIdle ? before : null);
    const { flushed, position } = replica;
    await membership.note({ flushed, behind: Math.max(0, before.end - position), clients: clients() });
    this.#report = { time: clock.now(), usedBytes: usage.usedBytes, flushed };
    const state = await membership.read();
    const nodes = storageNodesIn(state);
    const replicas = nodes.map((node) => reportedBy(node, state));
    // A longer log does not help a node that has already lost its part, and must not fill the disk.
    const canReplay = replicas.some((each) => !each.isRunning && each.flushed >= this.#compactedTo);
    this.#snapshotBytes = canReplay && replica.state === "open" ? replica.statistics.storeBytes : 0;
    await this.#compact(state, replicas, usage, this.#snapshotBytes);
    if (nodes.find((node) => state.nodes.has(node)) === index) await this.#shrinkIfDue(usage);
  }

  async #flush(state: RetentionState | null): Promise<void> {
    // A silent watch blocks the compaction, and the node's other checks of the watch may be waiting for space.
    if (state !== null && this.problem !== null) this.replica?.checkProgress(state.end);
    await Promise.race([this.replica?.flush(state), pause(this.#options.clock, flushMilliseconds)]);
  }

  /** Returns false if nothing more can be compacted. */
  async #compact(
    state: RetentionState,
    replicas: readonly ReplicaPosition[],
    usage: EtcdUsage,
    snapshotBytes = 0,
  ): Promise<boolean> {
    const copiesMin = allowsSingleCopy(this.#options.singleCopy ?? null, state) ? 1 : majorityOf(replicas.length);
    const revision = compactionRevision(replicas, usage, snapshotBytes, copiesMin);
    if (revision <= this.#compactedTo) return false;
    const copies = replicas.filter(({ flushed }) => flushed >= revision).length;
    assert(copies >= copiesMin, "enough nodes have flushed a record before it is compacted");
    await this.#options.space.compact(revision);
    this.#compactedTo = revision;
    return true;
  }

  /** Returns the disk space and memory that a long backlog has left behind. */
  async #shrinkIfDue(usage: EtcdUsage): Promise<void> {
    const { space, clock, logger } = this.#options;
    const { fileBytes, usedBytes } = usage;
    const isSparse = usedBytes < budgetBytes(usage) && fileBytes > 3 * budgetBytes(usage);
    if (!isSparse || clock.now() - this.#shrunkAt < shrinkMilliseconds) return;
    this.#shrunkAt = clock.now();
    if (await space.shrink()) logger.info("defragmented etcd", { fileBytes, usedBytes });
  }

  /**
   * Frees space during the alarm. Nodes can neither register nor report then, so they ask each other directly, and the
   * first storage node that responds does the work.
   */
  async #recover(usage: EtcdUsage): Promise<void> {
    const { membership, space, askFlushed, index, clock, logger } = this.#options;
    const state = await membership.read();
    const nodes = storageNodesIn(state);
    if (!nodes.includes(index)) return;
    await this.#flush(state);
    const reports = await Promise.all(
      nodes.map(async (node) => (node === index ? this.report : askFlushed(node, state))),
    );
    // Work only if the claim was visible before these requests and is the only one, so that two nodes that start at the
    // same time do not defragment two members at once.
    const isOnlyClaim = nodes.every((node, at) => (reports[at]?.isMaintainer === true) === (node === index));
    this.#isMaintainer = nodes.find((_, at) => reports[at] !== null) === index;
    if (this.#closed || !this.#isMaintainer || !isOnlyClaim) return;
    const replicas = nodes.map((node, at): ReplicaPosition => {
      const report = reports[at] ?? null;
      return report === null
        ? reportedBy(node, state)
        : { flushed: report.flushed ?? 0, isRunning: report.flushed !== null };
    });
    await space.deleteStaleParts();
    const hasCompacted = await this.#compact(state, replicas, usage);
    const { count = 0, nextAt = 0, outcome: previous = "cleared" } = this.#attempts ?? {};
    if (!hasCompacted && clock.now() < nextAt) return;
    // etcd frees the compacted pages in the background, so the first attempt may come too early.
    const retry = hasCompacted ? 0 : count;
    const after = (outcome: AlarmOutcome): void => {
      this.#attempts = { count: retry + 1, nextAt: clock.now() + backoffMilliseconds(retry, alarmBackoff), outcome };
    };
    after(previous);
    const outcome = await space.clearAlarm();
    after(outcome);
    if (outcome === "cleared") logger.warn("compacted and defragmented etcd, and disarmed its NOSPACE alarm");
  }
}

/** Describes each {@link SpaceProblem}, with the action that resolves it. */
export const spaceMessages: Readonly<Record<SpaceProblem, string>> = {
  logFull:
    "the replicated log is full; durable writes resume when all running storage nodes, and a majority of all, have applied it: start the stopped nodes, or remove them with akasa cluster leave",
  alarm: "etcd is out of space (NOSPACE); compacting and defragmenting it",
  stillFull:
    "etcd is out of space (NOSPACE) after compaction; start the stopped storage nodes, or restart with a larger ETCD_QUOTA_BACKEND_BYTES",
  shared:
    "etcd is out of space (NOSPACE) and holds keys of another application; run etcdctl defrag and etcdctl alarm disarm",
};

/** Storage nodes, except those that were added but have never started. They will copy a snapshot. */
function storageNodesIn(state: RetentionState): number[] {
  return storageNodes(state).filter((node) => state.progress.get(node)?.isNew !== true);
}

/** A node that is registered but waits, for example for its clock to be corrected, does not count as running. */
function reportedBy(node: number, { nodes, progress }: RetentionState): ReplicaPosition {
  const [entry, report] = [nodes.get(node), progress.get(node)];
  return {
    flushed: report?.flushed ?? 0,
    isRunning: entry !== undefined && (entry.isReady || entry.run === report?.run),
  };
}
