import { type Clock, AkasaError, type AkasaErrorCode } from "../../../foundation/base/mod.ts";
import { threadProgram, WorkerPool } from "../../../foundation/async/mod.ts";
import type { fileChanges } from "./file-changes.ts";
import { Problem } from "../problem.ts";

type Changes = typeof fileChanges;
/** The name of a change. */
export type ChangeName = keyof Changes;

/** A request to the thread. */
export interface FileTask {
  readonly name: ChangeName;
  readonly args: unknown;
}

/** The thread's response. */
export type FileAnswer =
  | { readonly kind: "done"; readonly result: unknown }
  | { readonly kind: "failed"; readonly code: AkasaErrorCode; readonly message: string };

/** Maximum number of queued changes. */
const waitingMax = 16;

const program = threadProgram("file-change-thread", import.meta.url);

/** Idle timeout of the thread. Starting a thread takes longer than most changes. */
const idleMilliseconds = 10_000;

/** Reads and changes files sequentially in a worker thread, so that MQTT clients are not blocked. */
export class FileThread {
  readonly #pool: WorkerPool<FileTask, FileAnswer>;
  #waiting = 0;
  #isClosed = false;
  #last: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#pool = new WorkerPool({ program, name: "file change" }, clock, idleMilliseconds);
  }

  /** @throws AkasaError if the change fails, or Problem if the queue is full or the thread is closed */
  async call<Name extends ChangeName>(
    name: Name,
    args: Parameters<Changes[Name]>[0],
  ): Promise<Awaited<ReturnType<Changes[Name]>>> {
    if (this.#waiting >= waitingMax) throw new Problem("busy", `${waitingMax} file changes are already queued`);
    this.#waiting++;
    const answer = this.#last.then(() => {
      if (this.#isClosed) throw new Problem("not-running", "the broker is stopping");
      return this.#pool.run({ name, args });
    });
    this.#last = answer.catch(() => {});
    try {
      const response = await answer;
      if (response.kind === "failed") throw new AkasaError(response.code, response.message);
      // The `fileChanges` table defines the result type.
      return response.result as Awaited<ReturnType<Changes[Name]>>;
    } finally {
      this.#waiting--;
    }
  }

  /** Rejects the changes that have not ended, and resolves when the thread has exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#pool.stopAll();
  }
}
