import { pause, type Random, AkasaError } from "../../base/mod.ts";
import { RestartBackoff } from "../../runtime/mod.ts";
import { type ClusterState, type Membership, replicasIn } from "../node/membership.ts";
import { storageNodeNames } from "../node/node-list.ts";
import type { NodeLog } from "./node-log.ts";
import type { Relay } from "../peer/relay.ts";
import type { DiskStore } from "../../store/mod.ts";
import { retryUntilAvailable, unlessStopped, type Waiting } from "../node/retry.ts";

/** Dependencies of {@link catchUp}. */
export interface CatchUpDependencies extends Waiting {
  /** The data directory, for error messages. */
  readonly folder: string;
  /** This node's number. */
  readonly index: number;
  readonly database: Pick<DiskStore, "position" | "isEmpty" | "beginCopy" | "fill" | "flush">;
  readonly log: Pick<NodeLog, "retainsAfter">;
  readonly relay: Pick<Relay, "connected" | "fetchCopy">;
  readonly membership: Pick<Membership, "read" | "note">;
  /** Passes the running nodes to the relay. */
  readonly meet: (state: ClusterState) => void;
  /** Adds jitter to the backoff between attempts. */
  readonly random?: Random;
}

/** Interval between warnings while no running node has the data. */
const warningMilliseconds = 30_000;

const noSourceMessage = "local data is older than the retained log; waiting for a storage node to copy a snapshot from";

/** How long to wait for the connection to the source node. */
const connectMilliseconds = 5000;

/** Interval between membership polls, and minimum delay between two attempts. */
const pollMilliseconds = 250;

/**
 * Copies a snapshot from another node if the local database is empty or older than the oldest retained log record.
 * @throws AkasaError `store_too_old` if the cluster has no other storage node
 */
export async function catchUp(dependencies: CatchUpDependencies): Promise<void> {
  const { folder, index, database, log, relay, membership, meet, logger, clock } = dependencies;
  const position = await database.position();
  const { log: logId } = await retryUntilAvailable(dependencies, () => membership.read());
  // Leave foreign data untouched. It is rejected later, when it is read.
  if (position === null ? !(await database.isEmpty()) : position.log !== logId) return;
  if (await unlessStopped(dependencies, log.retainsAfter(position?.position ?? 0))) return;
  const backoff = new RestartBackoff(clock, { random: dependencies.random });
  const step = { cause: "copying" as const, message: noSourceMessage };
  using _ = dependencies.onWait?.(step);
  let warnedAt = -Infinity;
  for (let since = clock.now(); ;) {
    const state = await retryUntilAvailable(dependencies, () => membership.read());
    // Connect even if there is no source yet: a starting node proceeds only after it has connected to all peers.
    meet(state);
    const source = replicasIn(state).find(([other]) => other !== index)?.[0];
    if (source === undefined) {
      if (storageNodeNames(state.list).length < 2) {
        const advice = "no other storage node has a copy; see akasa cluster recover";
        throw new AkasaError("store_too_old", `${folder}: the data is older than the retained log, and ${advice}`);
      }
      step.message = noSourceMessage;
      // Keep running: the other nodes may need this node's etcd member for a quorum.
      if (clock.now() - warnedAt >= warningMilliseconds) {
        warnedAt = clock.now();
        logger.warn(noSourceMessage);
      }
      await pause(clock, pollMilliseconds);
      since = clock.now();
      continue;
    }
    // The source serves snapshots only to peers that it already knows.
    if (!relay.connected.includes(source) && clock.now() - since < connectMilliseconds) {
      await pause(clock, pollMilliseconds);
      continue;
    }
    const other = state.list[source]?.name ?? "";
    step.message = `this node is copying a snapshot from ${other}`;
    logger.info("copying a snapshot from a peer", { other });
    try {
      await holdLog(dependencies, state);
      await copyFrom(source, logId, dependencies);
      return;
    } catch (error) {
      logger.warn("snapshot copy failed; retrying", { other, reason: String(error) });
      await unlessStopped(dependencies, pause(clock, Math.max(pollMilliseconds, backoff.next())));
    }
  }
}

/**
 * Prevents compaction of the log records that follow the snapshot. The source has at least everything that all nodes
 * have flushed so far.
 */
async function holdLog({ membership }: CatchUpDependencies, { progress, end, list }: ClusterState): Promise<void> {
  const noted = [...progress].flatMap(([node, { flushed, isNew }]) =>
    isNew === true || list[node]?.servesOnly === true ? [] : [flushed],
  );
  const flushed = Math.min(...noted);
  // The log is not compacted until a node has reported its progress.
  if (noted.length === 0) return;
  await membership.note({ flushed, behind: end - flushed, clients: 0 });
}

async function copyFrom(source: number, log: bigint, dependencies: CatchUpDependencies): Promise<void> {
  const { database, relay } = dependencies;
  await database.beginCopy(log);
  const stopping = new AbortController();
  const copying = relay.fetchCopy(source, (page) => database.fill(page), stopping.signal);
  try {
    await unlessStopped(dependencies, copying);
  } finally {
    // Make sure that nothing writes to the database after this function returns.
    stopping.abort();
    await copying.catch(() => {
      // The error is already being thrown, or the node is stopping.
    });
  }
  await database.flush();
}
