import { holdsStore, loadRepair, type RepairResult, spaceName, type StoreLoss } from "../store/mod.ts";
import { quotedName } from "./missing-messages.ts";
import { checkDataFolder } from "./open-folder.ts";

/** What the entries of each key space are to an operator. */
const contents: Readonly<Record<string, string>> = {
  session: "sessions",
  presence: "connection states of sessions",
  subscription: "subscriptions",
  record: "records of flows and bridges",
  will: "wills",
  lastWill: "wills",
  received: "packet identifiers of QoS 2 messages",
  queued: "queued messages",
  body: "messages in several queues",
  retained: "retained messages",
  mark: "messages between shards",
  forwarded: "messages between shards",
  delayed: "delayed messages",
  destination: "definitions of streams or queues, which are rebuilt without their totals",
  cursor: "positions in streams",
  delivery: "delivery counts of jobs",
  queueMessage: "jobs",
  deadLetter: "dead letters",
  piece: "parts of streams",
  blockIndex: "blocks of streams",
  block: "blocks of streams",
};

/**
 * Replaces the store of a stopped broker with everything that is readable in it.
 * @throws AkasaError `file_missing`, `usage`, `store_locked`, `file_unwritable`, `store_damaged`
 */
export async function repairFolder(path: string, options: { readonly force: boolean }): Promise<RepairResult> {
  // A repair also replaces a lost FORMAT file.
  if (!holdsStore(path)) await checkDataFolder(path);
  return (await loadRepair())(path, options);
}

/** Returns what the entries of a key space are to an operator. */
export function contentsOf(space: string): string {
  return contents[space] ?? "internal records";
}

/** Returns a phrase such as `subscriptions: 2`. */
export function describeLoss(loss: StoreLoss): string {
  if (loss.kind === "checkpoint") return "the whole database: everything but the most recent changes";
  if (loss.kind === "header") return "the header of the database; other losses may be missing from this list";
  if (loss.kind === "suspensions") return "possibly the suspensions of tenants: suspend these tenants again";
  if (loss.kind === "deletions") return `the list of unused pages in ${loss.file}, so deleted data may be back`;
  if (loss.kind === "blocks") return `parts of ${loss.file}: data of any kind, and deleted data may be back`;
  if (loss.kind === "log") {
    const part = loss.bytes === null ? loss.file : `${loss.bytes} bytes of ${loss.file}`;
    return `${part}: recent changes of any kind, so delivered messages may be sent again`;
  }
  if (loss.kind === "jobs") return `jobs of queue ${quotedName(loss.queue)}: ${loss.count}`;
  const what = contentsOf(spaceName(loss.space));
  if (loss.kind === "messages") return `${what}: ${loss.isUpperBound === true ? "at most " : ""}${loss.count}`;
  if (loss.kind === "rows") return `${what}: ${loss.count} groups of up to 16 KB`;
  return `${what}: ${loss.isLowerBound === true ? "at least " : ""}${loss.count}`;
}
