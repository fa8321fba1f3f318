// The checks of every repair, whether it is automatic or offline, of the checkpoint or of the log.
import { type DatabaseReader, getValue } from "../engine/database.ts";
import type { StoreLoss } from "../engine/salvage.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import { hasPurged } from "../streams/repair-catalog.ts";

/** Why a repair needs an operator's `--force`. */
export interface RepairRisks {
  /** True if a purge or its rule may be lost, so that its messages would be readable again. */
  readonly mayUndoPurge: boolean;
  /** True if a suspension may be lost that an earlier release has kept only in the store. */
  readonly mayResumeTenant: boolean;
  /** True if the store has a position in the log of a cluster. */
  readonly isReplica: boolean;
}

/** Returns true if one of the key spaces has lost entries. */
export function lacks(losses: readonly StoreLoss[], ...spaces: number[]): boolean {
  return losses.some((loss) => "space" in loss && spaces.includes(loss.space));
}

/** @param saved the entries that the repair keeps */
export async function risksOf(losses: readonly StoreLoss[], saved: DatabaseReader): Promise<RepairRisks> {
  const lacksRule =
    lacks(losses, KeySpace.delivery) && (lacks(losses, KeySpace.destination) || (await hasPurged(saved)));
  return {
    mayUndoPurge: lacksRule || losses.some((loss) => "mayHoldPurge" in loss),
    mayResumeTenant: losses.some(({ kind }) => kind === "suspensions"),
    isReplica: lacks(losses, KeySpace.position) || (await getValue(saved, spaceStart(KeySpace.position))) !== null,
  };
}
