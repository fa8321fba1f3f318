// Finds poison messages. After a crash, the messages of the marked batch are processed one at a time. A message that is
// marked in a second crash becomes a dead letter. The store is not involved, because its commits are asynchronous: a
// record in it could not distinguish a poison message from one that was only in flight when the broker was killed.
//
// A process also ends for reasons that no message has caused, such as kill -9, and a busy flow then has some innocent
// message marked. The end of a process therefore convicts a message only if the previous crash had marked it alone too.
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { rmSync } from "../../../foundation/base/mod.ts";
import type { Logger } from "../../../foundation/base/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { type BatchMark, checksumOf, markBytes, readMark } from "../worker/batch-mark.ts";

/** The reason of a poison message's dead letter. */
export const poisonReason = "the message crashed the flow thread twice";

/** So many crashes without a completed message suggest a broken flow. Each crash restarts all other flows too. */
const crashStreakMax = 10;

/** Arrival times are rounded when they are stored. */
const toleranceMilliseconds = 1;

/** What is known about the crashes of one flow. */
interface Suspicion {
  readonly arrivals: BatchMark["arrivals"];
  /** Crashes since the flow last completed a message. */
  crashes: number;
  /** The message that must become a dead letter. */
  poison: BatchMark | null;
  /** The mark of the latest crash. Absent in the files of version 0.8.0. */
  readonly latest?: BatchMark;
}

/** What a crash has ended. */
type Crashed = "thread" | "process";

/** `suspect`: the message must be processed alone. `poison`: it must not be processed again. */
export type Treatment = "normal" | "suspect" | "poison";

function covers([first, last]: BatchMark["arrivals"], arrived: number): boolean {
  return arrived >= first - toleranceMilliseconds && arrived <= last + toleranceMilliseconds;
}

/** True if both batches consist of the same message. */
function isSameMessage(one: BatchMark | undefined, other: BatchMark): boolean {
  return other.checksum !== null && one?.checksum === other.checksum && covers(one.arrivals, other.arrivals[0]);
}

/** The crash history of a shard's flows. Its file has the flow thread's mark, followed by the suspicions as JSON. */
export class CrashSuspects {
  readonly #path: string | null;
  readonly #logger: Logger;
  readonly #flows = new Map<string, Suspicion>();
  #descriptor: number | null = null;

  /** @param path null if no message survives the process */
  constructor(path: string | null, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    if (path !== null) this.#load(path);
  }

  /** Returns the file for the marks of a new flow thread, or null if there is none. */
  open(): number | null {
    this.#save();
    this.#write(" ".repeat(markBytes), 0);
    return this.#descriptor;
  }

  /** Call while no flow thread is running. Returns true if the crash has identified a poison message. */
  onCrash(mark: BatchMark | null): boolean {
    return this.#record(mark, "thread");
  }

  #record(mark: BatchMark | null, crashed: Crashed): boolean {
    if (mark === null) return false;
    const { flow } = mark;
    const before = this.#flows.get(flow);
    const isSuspect = before !== undefined && mark.checksum !== null && covers(before.arrivals, mark.arrivals[0]);
    const isPoison = isSuspect && (crashed === "thread" || isSameMessage(before.latest, mark));
    const arrivals = isSuspect ? before.arrivals : mark.arrivals;
    const crashes = (before?.crashes ?? 0) + 1;
    this.#flows.set(flow, { arrivals, crashes, poison: isPoison ? mark : null, latest: mark });
    this.#logger.warn("flow was interrupted during a batch; retrying its messages one at a time", { flow });
    this.open();
    return isPoison;
  }

  /** @param arrived the message's arrival time in milliseconds since 1970 */
  treatmentOf(flow: string, publication: Publication, arrived: number): Treatment {
    const suspicion = this.#flows.get(flow);
    if (suspicion === undefined || !covers(suspicion.arrivals, arrived)) return "normal";
    const { poison } = suspicion;
    const isPoison = poison !== null && covers(poison.arrivals, arrived) && poison.checksum === checksumOf(publication);
    return isPoison ? "poison" : "suspect";
  }

  /** The flow thread has completed a batch. @param arrived the arrival time of its first message */
  onCompleted(flow: string, arrived: number): void {
    const suspicion = this.#flows.get(flow);
    if (suspicion === undefined) return;
    if (arrived > suspicion.arrivals[1] + toleranceMilliseconds) this.#flows.delete(flow);
    else if (suspicion.crashes > 0) suspicion.crashes = 0;
    else return;
    this.#save();
  }

  /** The poison message has become a dead letter. If an operator retries it, it is processed again. */
  onDeadLetter(flow: string): void {
    const suspicion = this.#flows.get(flow);
    if (suspicion === undefined) return;
    suspicion.poison = null;
    this.#save();
  }

  /** Returns once why a flow must pause, or null. */
  takePauseReason(flow: string): string | null {
    const suspicion = this.#flows.get(flow);
    if (suspicion === undefined || suspicion.crashes < crashStreakMax) return null;
    const reason = `the flow crashed the flow thread ${suspicion.crashes} times in a row`;
    this.#logger.error("flow paused: repeated crashes of the flow thread", { flow, crashes: suspicion.crashes });
    suspicion.crashes = 0;
    this.#save();
    return reason;
  }

  /** Deletes the file. Call after the flow thread has exited in a clean shutdown. */
  close(): void {
    const [path, descriptor] = [this.#path, this.#descriptor];
    this.#flows.clear();
    this.#descriptor = null;
    if (path === null || descriptor === null) return;
    this.#attempt(() => {
      closeSync(descriptor);
      rmSync(path, { force: true });
    });
  }

  #load(path: string): void {
    let mark: BatchMark | null = null;
    this.#attempt(() => {
      const bytes = readFileSync(path);
      mark = readMark(bytes);
      const stored = JSON.parse(bytes.toString("utf8", markBytes)) as readonly (readonly [string, Suspicion])[];
      for (const [flow, suspicion] of stored) if (Array.isArray(suspicion.arrivals)) this.#flows.set(flow, suspicion);
    });
    this.#record(mark, "process");
  }

  #save(): void {
    const path = this.#path;
    if (path === null) return;
    if (this.#descriptor === null) {
      this.#attempt(() => (this.#descriptor = openSync(path, "w", 0o600)));
    }
    const text = JSON.stringify([...this.#flows]);
    this.#write(text, markBytes);
    const descriptor = this.#descriptor;
    if (descriptor !== null) this.#attempt(() => ftruncateSync(descriptor, markBytes + Buffer.byteLength(text)));
  }

  #write(text: string, position: number): void {
    const descriptor = this.#descriptor;
    if (descriptor !== null) this.#attempt(() => writeSync(descriptor, text, position));
  }

  #attempt(work: () => unknown): void {
    try {
      work();
    } catch {
      // The file is missing or torn, or the disk is full. At worst, a poison message causes another crash.
    }
  }
}
