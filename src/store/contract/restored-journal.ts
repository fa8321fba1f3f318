import { type Clock, silentLogger, systemClock } from "../../base/mod.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { LocalJournal } from "../writer/local-journal.ts";
import { noVisitor } from "./journal-kind.ts";

/** Opens a store on disk for a test. Only the stored times follow `clock`. */
export async function restoredJournal(path: string, clock: Clock): Promise<LocalJournal> {
  const services = { clock, pace: systemClock, logger: silentLogger };
  const journal = new LocalJournal(await DiskStore.open(path), { storeBytesMax: 1e12 }, services);
  await journal.restore(noVisitor);
  return journal;
}
