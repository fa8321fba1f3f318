// Copies a verified snapshot from a peer: chooses the source, retries, and waits while there is no source.
import { pause, type Random } from "../../../foundation/base/mod.ts";
import { RestartBackoff } from "../../../foundation/async/mod.ts";
import { endsSnapshot, isDamage, type StoreEntries, verifiedEntries } from "../../../storage/store/mod.ts";
import { type ClusterState, type Membership, replicasIn, type SnapshotNeed } from "../node/membership.ts";
import { retryUntilAvailable, unlessStopped, type Waiting } from "../node/retry.ts";
import type { Relay } from "../peer/relay.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** Dependencies of {@link copySnapshot}. */
export interface SnapshotCopyDependencies extends Waiting {
  /** This node's number. */
  readonly index: number;
  readonly relay: Pick<Relay, "connected" | "fetchCopy">;
  readonly membership: Pick<Membership, "read" | "note" | "publishStatus">;
  /** Passes the running nodes to the relay. */
  readonly meet: (state: ClusterState) => void;
  /** Adds jitter to the backoff between attempts. */
  readonly random?: Random;
}

/** Passes the pages of a peer to `take`, which is never called after the promise has settled. */
export type FetchPages = (take: (page: StoreEntries) => Promise<void>) => Promise<void>;

/** What a snapshot is copied to. The messages appear in /health. */
export interface SnapshotTarget {
  readonly waitingMessage: string;
  readonly copyingMessage: string;
  /** Makes one attempt. `fetch` resolves only after a complete and verified snapshot, and may be called again. */
  copy(fetch: FetchPages): Promise<void>;
  /** Called repeatedly while there is no source. Returns what this node can offer, or null if it needs no snapshot. */
  withoutSource(state: ClusterState): Promise<SnapshotNeed | null>;
}

/** Interval between warnings while no running node has the data. */
const warningMilliseconds = 30_000;

/** The indexes of the storage nodes, whether they run or not. */
export function storageNodes({ list }: Pick<ClusterState, "list">): number[] {
  return list.flatMap(({ hasLeft, servesOnly }, node) => (hasLeft || servesOnly === true ? [] : [node]));
}

/**
 * Resolves when the target has a snapshot, or needs none any more.
 * @throws Error if the node is stopping; AkasaError `store_damaged` if the target is corrupt
 */
export async function copySnapshot(dependencies: SnapshotCopyDependencies, target: SnapshotTarget): Promise<void> {
  const { index, relay, membership, meet, logger, clock } = dependencies;
  const backoff = new RestartBackoff(clock, { random: dependencies.random });
  let failures = 0;
  const step = { cause: "copying" as const, message: target.waitingMessage };
  using _ = dependencies.onWait?.(step);
  let warnedAt = -Infinity;
  for (let since = clock.now(); ; await pause(clock, pollMilliseconds.normal)) {
    const state = await retryUntilAvailable(dependencies, () => membership.read());
    // Connect even if there is no source yet: a starting node proceeds only after it has connected to all peers.
    meet(state);
    const sources = replicasIn(state).filter(([node]) => node !== index);
    // Each attempt takes the next source, so that one bad source does not keep this node from the others.
    const source = sources[failures % sources.length]?.[0];
    if (source === undefined) {
      step.message = target.waitingMessage;
      const need = await target.withoutSource(state);
      await publishNeed(dependencies, state, need);
      if (need === null) return;
      // Keep running: the other nodes may need this node's etcd member for a quorum.
      if (clock.now() - warnedAt >= warningMilliseconds) {
        warnedAt = clock.now();
        logger.warn(target.waitingMessage);
      }
      since = clock.now();
      continue;
    }
    // The source serves snapshots only to peers that it already knows.
    if (!relay.connected.includes(source) && clock.now() - since < timeouts.contact) continue;
    // This node may soon have the only intact data, so no other node may give up on it.
    await publishNeed(dependencies, state, null);
    const other = state.list[source]?.name ?? "";
    step.message = `${target.copyingMessage} from ${other}`;
    logger.info("copying a snapshot from a peer", { other });
    try {
      await holdLog(dependencies, state);
      return await target.copy(verifying(pagesFrom(source, dependencies)));
    } catch (error) {
      if (isDamage(error)) throw error;
      failures++;
      logger.warn("snapshot copy failed; retrying", { other, reason: String(error) });
      await unlessStopped(dependencies, pause(clock, backoff.next()));
    }
  }
}

async function publishNeed(
  dependencies: SnapshotCopyDependencies,
  { nodes }: ClusterState,
  need: SnapshotNeed | null,
): Promise<void> {
  if (nodes.get(dependencies.index)?.needsSnapshot?.position === need?.position) return;
  const status = { isReady: false, unreached: [], ...(need === null ? {} : { needsSnapshot: need }) };
  await retryUntilAvailable(dependencies, () => dependencies.membership.publishStatus(status));
}

/**
 * Prevents compaction of the log records that follow the snapshot. The source has at least everything that all other
 * nodes have flushed so far.
 */
async function holdLog({ membership, index }: SnapshotCopyDependencies, state: ClusterState): Promise<void> {
  // This node's own report would keep a series of failed attempts from ever releasing the log.
  const noted = [...state.progress].flatMap(([node, { flushed, isNew }]) =>
    node === index || isNew === true || state.list[node]?.servesOnly === true ? [] : [flushed],
  );
  const flushed = Math.min(...noted);
  // The log is not compacted until a node has reported its progress.
  if (noted.length === 0) return;
  await membership.note({ flushed, behind: state.end - flushed, clients: 0 });
}

function verifying(fetch: FetchPages): FetchPages {
  return async (take) => {
    const snapshot = { isComplete: false };
    await fetch((page) => {
      snapshot.isComplete ||= endsSnapshot(page);
      return take(verifiedEntries(page, "reject"));
    });
    if (!snapshot.isComplete) throw new Error("the snapshot has no log position");
  };
}

/** Returns a function that fetches whatever a peer offers, without verifying it. It rejects if this node stops. */
export function pagesFrom(node: number, dependencies: SnapshotCopyDependencies): FetchPages {
  return async (take) => {
    const stopping = new AbortController();
    const copying = dependencies.relay.fetchCopy(node, take, stopping.signal);
    try {
      await unlessStopped(dependencies, copying);
    } finally {
      // Make sure that nothing writes to the database after this function returns.
      stopping.abort();
      await copying.catch(() => {
        // The error is already being thrown, or the node is stopping.
      });
    }
  };
}
