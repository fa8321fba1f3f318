// Finds interrupted flow renames. The code that completes them belongs to the HTTP API, which is loaded only then.
import { existsSync } from "node:fs";
import { type Clock, readShared, repeat, type Timer } from "../../foundation/base/mod.ts";
import { type Config, pendingRenamesPathOf } from "../../foundation/config/mod.ts";
import type { pendingRenamesId, RenameDependencies } from "../http/mod.ts";

const recordId: typeof pendingRenamesId = "flow-renames";

const pollMilliseconds = 2000;

/** Completes interrupted flow renames. A cluster node keeps polling, because it also takes over from failed nodes. */
export function watchRenames({ flows_dir }: Config, dependencies: RenameDependencies, clock: Clock): Timer | null {
  if (flows_dir === null) return null;
  const { broker, logger } = dependencies;
  const record = broker.clusterFiles?.sharedText(recordId);
  const hasRenames = async (): Promise<boolean> => {
    if (record === undefined) return existsSync(pendingRenamesPathOf(flows_dir));
    // A node reports an unavailable etcd elsewhere, and polls again.
    return (await readShared<readonly unknown[]>(record, []).catch(() => [])).length > 0;
  };
  const complete = async (): Promise<void> => {
    try {
      if (await hasRenames()) await (await import("../http/mod.ts")).completeRenames(dependencies);
    } catch (error) {
      logger.error("cannot complete the interrupted renames of flows", { problem: String(error) });
    }
  };
  void complete();
  if (record === undefined) return null;
  return repeat(
    clock,
    () => pollMilliseconds,
    () => void complete(),
  );
}
