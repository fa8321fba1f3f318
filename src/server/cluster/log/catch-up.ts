import { AkasaError } from "../../../foundation/base/mod.ts";
import { storageNodeNames } from "../node/node-list.ts";
import type { NodeLog } from "./node-log.ts";
import type { DiskStore } from "../../../storage/store/mod.ts";
import { retryUntilAvailable, unlessStopped } from "../node/retry.ts";
import { copySnapshot, type SnapshotCopyDependencies } from "./snapshot-copy.ts";

/** Dependencies of {@link catchUp}. */
export interface CatchUpDependencies extends SnapshotCopyDependencies {
  /** The data directory, for error messages. */
  readonly folder: string;
  readonly database: Pick<DiskStore, "position" | "isEmpty" | "beginCopy" | "fill" | "flush">;
  readonly log: Pick<NodeLog, "retainsAfter">;
}

/** Returns true if a copy into the database was interrupted. Such data must not be read, nor the log applied to it. */
export async function hasPartialSnapshot(database: Pick<DiskStore, "position">): Promise<boolean> {
  return (await database.position())?.position === 0;
}

/**
 * Copies a snapshot from another node if the local database is empty or older than the oldest retained log record.
 * @throws AkasaError `store_too_old` if the cluster has no other storage node
 */
export async function catchUp(dependencies: CatchUpDependencies): Promise<void> {
  const { folder, database, log, membership } = dependencies;
  const position = await database.position();
  const { log: logId } = await retryUntilAvailable(dependencies, () => membership.read());
  // Leave foreign data untouched. It is rejected later, when it is read.
  if (position === null ? !(await database.isEmpty()) : position.log !== logId) return;
  const isPartial = await hasPartialSnapshot(database);
  if (!isPartial && (await unlessStopped(dependencies, log.retainsAfter(position?.position ?? 0)))) return;
  await copySnapshot(dependencies, {
    waitingMessage: "local data is older than the retained log; waiting for a storage node to copy a snapshot from",
    copyingMessage: "this node is copying a snapshot",
    async copy(fetch) {
      await database.beginCopy(logId);
      await fetch((page) => database.fill(page));
      await database.flush();
    },
    withoutSource({ list }) {
      if (storageNodeNames(list).length > 1) return Promise.resolve({ position: null });
      const advice = "no other storage node has a copy; see akasa cluster recover";
      throw new AkasaError("store_too_old", `${folder}: the data is older than the retained log, and ${advice}`);
    },
  });
}
