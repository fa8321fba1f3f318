// The policy of a standalone broker for a corrupt store: repair it, or else skip what is corrupt and log why.
import { join } from "node:path";
import { AkasaError, errorDetail, type Logger, systemClock, systemCode } from "../../../foundation/base/mod.ts";
import {
  checkpointFile,
  type CheckpointHost,
  type CheckpointLosses,
  checkReadable,
  damagedStore,
  type DamagePolicy,
  isDamage,
  loadCheckpointRepair,
  loadLogRepair,
  type LogHole,
  storeFolder,
} from "../../../storage/store/mod.ts";

/** A larger loss is left to the operator, who may prefer a backup. */
const lostPercentMax = 5;

/** Each repair keeps a copy of the database, which could fill the disk. The unacknowledged reports are counted. */
const repairsPerHourMax = 3;

/** Reads wait for an attempt, so a stopped repair is followed by a pause of this multiple of its duration. */
const pauseFactor = 20;
const pauseMillisecondsMin = 1000;

/** Corruption is confirmed if it appears again within this time after the files were found readable. */
const confirmationMilliseconds = 60_000;

/** See docs/internals/store.md. */
export class SelfRepair implements DamagePolicy {
  tolerance: DamagePolicy["tolerance"] = "blocks";
  repairs = 0;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  /** Monotonic milliseconds. */
  #readableAt = -Infinity;
  /** The result of the last attempt, which is repeated until `retryAt`. */
  #failure: { readonly error: unknown; readonly retryAt: number } | null = null;
  #mayUndoPurge = false;

  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
  }

  stop(): void {
    this.#stopping.abort();
  }

  async recover(damage: AkasaError, close: () => Promise<void>): Promise<void> {
    const [startedAt, { signal }] = [systemClock.now(), this.#stopping];
    if (signal.aborted) throw damage;
    if (this.#failure !== null && startedAt < this.#failure.retryAt) throw this.#failure.error;
    const isConfirmed = startedAt < this.#readableAt + confirmationMilliseconds;
    this.#readableAt = -Infinity;
    try {
      await checkReadable(join(this.#path, storeFolder, checkpointFile), signal);
      await close();
      // The I/O error may have just ended, so the call is repeated once on a new connection.
      if (isConfirmed) await this.#repair(damage);
      else this.#readableAt = systemClock.now();
    } catch (cause) {
      if (this.#stopping.signal.aborted) throw damage;
      this.#failed(damage, cause, systemClock.now() - startedAt);
    }
  }

  /** See `DiskStoreOptions.acceptHole`. */
  async acceptHole(hole: LogHole, checkpoint: CheckpointHost): Promise<void> {
    const { writeRepairReport } = await import("../../../storage/archive/mod.ts");
    const { repairLog } = await loadLogRepair();
    await repairLog(this.#path, hole, checkpoint, async (found, folder) => {
      checkLimits(found);
      await writeRepairReport(folder, found);
    }).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      throw damagedStore(
        this.#path,
        `its log record at byte ${hole.offset} is corrupt; not repaired: ${error.message}`,
      );
    });
  }

  /** Throws unless the call should be repeated because corrupt messages are skipped from now on. */
  #failed(damage: AkasaError, cause: unknown, milliseconds: number): void {
    const pause = isDamage(cause) ? Infinity : Math.max(pauseMillisecondsMin, milliseconds * pauseFactor);
    const reason = errorDetail(cause);
    const isRefusal = cause instanceof AkasaError || ["ENOSPC", "EDQUOT"].includes(systemCode(cause) ?? "");
    const error = isRefusal ? new AkasaError("store_damaged", `${damage.message}; not repaired: ${reason}`) : cause;
    if (isRefusal && (isDamage(cause) || !isDamage(this.#failure?.error)))
      this.#logger.error("store repair stopped; nothing was changed", { reason });
    // Deliveries wait for the end of an I/O error, however long the disk took to report it.
    this.#failure = { error, retryAt: systemClock.now() + (isRefusal ? pause : pauseMillisecondsMin + milliseconds) };
    if (!isRefusal || this.#mayUndoPurge || this.tolerance === "messages") throw error;
    this.tolerance = "messages";
  }

  async #repair(damage: AkasaError): Promise<void> {
    const { readRepairReports, writeRepairReport } = await import("../../../storage/archive/mod.ts");
    const ages = (await readRepairReports(this.#path)).map(({ time }) => systemClock.wallTime() - Date.parse(time));
    // Like a lack of space, this refusal ends. An unreadable report counts as recent.
    if (ages.filter((age) => Number.isNaN(age) || age < 3_600_000).length >= repairsPerHourMax)
      throw new AkasaError("file_unwritable", `the store was repaired ${repairsPerHourMax} times within an hour`);
    if (this.#failure === null)
      this.#logger.error("store has corrupt entries; repairing it", { error: damage.message });
    const { repairCheckpoint } = await loadCheckpointRepair();
    let lost = "";
    await repairCheckpoint(this.#path, this.#stopping.signal, async (found, folder) => {
      this.#mayUndoPurge = found.mayUndoPurge;
      checkLimits(found);
      lost = await writeRepairReport(folder, found);
    });
    this.repairs++;
    [this.tolerance, this.#failure] = ["blocks", null];
    this.#logger.error("store repaired; check the disk", { lost });
  }
}

/** @throws AkasaError `store_damaged` if the repair is left to the operator */
function checkLimits(found: CheckpointLosses): void {
  if (found.mayUndoPurge || found.losses.some(({ kind }) => kind === "deletions"))
    throw new AkasaError("store_damaged", "a repair could bring deleted data back");
  if (found.mayResumeTenant) throw new AkasaError("store_damaged", "a repair could resume a suspended tenant");
  if (found.isReplica) throw new AkasaError("store_damaged", "the store belongs to a cluster node");
  const percent = Math.ceil(found.lostShare * 100);
  if (percent > lostPercentMax) {
    const loss = `a repair would lose ${percent} % of the data, and the limit is ${lostPercentMax} %`;
    throw new AkasaError("store_damaged", loss);
  }
}
