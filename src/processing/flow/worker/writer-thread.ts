import { Worker } from "node:worker_threads";
import { type Clock, errorDetail, errorSummaryWithStack, type Logger } from "../../../foundation/base/mod.ts";
import { threadProgram } from "../../../foundation/async/mod.ts";
import { type BatchMark, markBytes, readMark } from "./batch-mark.ts";
import type { FlowThreadData, FromFlowThread, ToFlowThread } from "./thread-message.ts";
import { heartbeatBytes, ThreadHeartbeat } from "./thread-heartbeat.ts";
import { sinkOrigins } from "../sinks/mod.ts";

/** An unexpected exit of the flow thread. */
export interface ThreadCrash {
  /** Number of the flow whose module caused the exit, or 0. */
  readonly flow: number;
  /** Describes the module's failure. */
  readonly problem: string;
  /** True if the thread was terminated because it did not respond. */
  readonly wasBlocked: boolean;
  /** The batch that the thread was working on, if any. */
  readonly mark: BatchMark | null;
}

/** Dependencies of a {@link WriterThread}. */
export interface WriterThreadDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the descriptor of the file for batch marks, or null if there is none. */
  readonly openMarkFile: () => number | null;
  /** `reply` replies only to the thread that sent the message, not to a replacement. */
  readonly onMessage: (message: FromFlowThread, reply: (message: ToFlowThread) => void) => void;
  /** The thread's state is lost. Later messages go to its replacement. */
  readonly onCrash: (crash: ThreadCrash) => void;
}

/** A message for a thread that has not started yet. */
interface WaitingMessage {
  readonly message: ToFlowThread;
  readonly moved: readonly ArrayBuffer[];
}

const entryPoint = threadProgram("flow-thread", import.meta.url);

/** Interval of the watchdog's heartbeat check. */
const checkMilliseconds = 1000;

/** Consecutive missed heartbeats after which the thread is terminated. */
const missedBeatsMax = 30;

/** Delay before a crashed thread is replaced. */
const crashPauseMilliseconds = 1000;

/** Grace period for in-flight writes at shutdown. */
const stopMilliseconds = 2000;

/** The shard's handle for the flow thread. The thread starts on demand and is restarted after a crash. */
export class WriterThread {
  readonly #dependencies: WriterThreadDependencies;
  #worker: Worker | null = null;
  /** Messages buffered for the replacement thread; null unless a restart is pending. */
  #waiting: WaitingMessage[] | null = null;
  #stopping = false;

  constructor(dependencies: WriterThreadDependencies) {
    this.#dependencies = dependencies;
  }

  /** @param moved buffers to transfer to the thread */
  post(message: ToFlowThread, moved: readonly ArrayBuffer[] = []): void {
    if (this.#stopping) return;
    if (this.#waiting === null) (this.#worker ??= this.#start()).postMessage(message, moved);
    else this.#waiting.push({ message, moved });
  }

  /** Stops the thread, and resolves when it has exited. */
  async stop(): Promise<void> {
    this.#stopping = true;
    const worker = this.#worker;
    if (worker === null) return;
    const ended = new Promise<void>((end) => void worker.once("exit", () => end()));
    worker.postMessage({ kind: "stop" } satisfies ToFlowThread);
    const cut = this.#dependencies.clock.after(stopMilliseconds, () => void worker.terminate());
    await ended;
    cut.cancel();
  }

  #start(): Worker {
    const { logger, onMessage, openMarkFile } = this.#dependencies;
    const memory = new SharedArrayBuffer(heartbeatBytes);
    const heartbeat = new ThreadHeartbeat(memory);
    const marks = { memory: new SharedArrayBuffer(markBytes), descriptor: openMarkFile() };
    const worker = new Worker(entryPoint, {
      workerData: { heartbeat: memory, marks, sinks: sinkOrigins() } satisfies FlowThreadData,
    });
    let wasBlocked = false;
    // An uncaught error may come from anywhere. A module that exhausts memory or calls process.exit() would do so
    // again.
    let isCausedByModule = true;
    const reply = (message: ToFlowThread): void => {
      if (this.#worker === worker) this.post(message);
    };
    worker.on("message", (message: FromFlowThread) => onMessage(message, reply));
    worker.on("error", (error: unknown) => {
      const fields = { error: errorSummaryWithStack(error), restrictedDetail: errorDetail(error) };
      logger.error("flow thread crashed", fields);
      isCausedByModule = error instanceof Error && "code" in error && error.code === "ERR_WORKER_OUT_OF_MEMORY";
    });
    this.#watch(worker, heartbeat, () => {
      wasBlocked = true;
      logger.error("flow thread is unresponsive; terminating it");
      void worker.terminate();
    });
    worker.on("exit", () => {
      this.#worker = null;
      if (this.#stopping) return;
      const problem = `a module ${wasBlocked ? "blocked" : "crashed"} the flow thread`;
      const mark = readMark(Buffer.from(marks.memory));
      this.#replace({ flow: isCausedByModule ? heartbeat.flow : 0, problem, wasBlocked, mark });
    });
    return worker;
  }

  #replace(crash: ThreadCrash): void {
    const { clock, onCrash } = this.#dependencies;
    this.#waiting = [];
    clock.after(crashPauseMilliseconds, () => {
      const waiting = this.#waiting ?? [];
      this.#waiting = null;
      for (const { message, moved } of waiting) this.post(message, moved);
    });
    onCrash(crash);
  }

  /** Watches the heartbeat, because a module in an endless loop would block all other flows. */
  #watch(worker: Worker, heartbeat: ThreadHeartbeat, end: () => void): void {
    const { clock } = this.#dependencies;
    let [beats, missedBeats] = [-1, 0];
    const check = (): void => {
      if (this.#worker !== worker || this.#stopping) return;
      missedBeats = heartbeat.beats === beats ? missedBeats + 1 : 0;
      ({ beats } = heartbeat);
      if (missedBeats < missedBeatsMax) clock.after(checkMilliseconds, check);
      else end();
    };
    clock.after(checkMilliseconds, check);
  }
}
