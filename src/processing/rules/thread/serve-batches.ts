// The worker's side of a rule's thread. See rule-thread.ts.
import { parentPort } from "node:worker_threads";

import {
  assert,
  FaultLogger,
  type LogFields,
  systemClock,
  type WatchedFileDependencies,
} from "../../../foundation/base/mod.ts";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { cpuMilliseconds } from "../wasm/call-timer.ts";
import {
  type BatchResponse,
  type Outcome,
  type Packed,
  packOutcomes,
  type ThreadEvent,
  type ThreadMessage,
  type ThreadRequest,
  type ThreadResponse,
  unpackMessages,
} from "./batch.ts";

/** The module in a rule's thread. */
export interface BatchRunner {
  /** SHA-256 of the active version. */
  readonly digest: string;
  /** SHA-256 of the active data file; empty if there is none. */
  readonly dataDigest: string;
  /** Starts watching the files. A rejection fails the start of the thread. */
  watch(services: WatchedFileDependencies, onChange: () => void): Promise<void>;
  /** Checks the files for changes immediately. Batches continue meanwhile. */
  reload(): Promise<void>;
  /**
   * Returns the outcomes of the first messages, in order: at least one. The other messages are part of the next batch.
   * Calls never overlap.
   */
  run(
    messages: readonly ThreadMessage[],
    services: WatchedFileDependencies,
  ): readonly Outcome[] | Promise<readonly Outcome[]>;
  handOver?(): Uint8Array | null;
  takeOver?(state: Uint8Array | null): void;
}

/** Starts responding to the shard's requests. An error of the runner ends the thread. */
export async function serveBatches(runner: BatchRunner): Promise<void> {
  assert(parentPort !== null, "this program runs in a worker thread");
  const port = parentPort;
  const post = (event: ThreadEvent): void => port.postMessage(event);
  const postVersion = (): void => post({ kind: "version", digest: runner.digest, dataDigest: runner.dataDigest });
  const forward = (level: "debug" | "info" | "warn" | "error") => (text: string, fields?: LogFields) =>
    post({ kind: "log", level, text, fields, faults: logger.faults });
  const logger: FaultLogger = new FaultLogger({
    debug: forward("debug"),
    info: forward("info"),
    warn: forward("warn"),
    error: forward("error"),
  });
  const services = { clock: systemClock, logger };
  const started = runner.watch(services, postVersion).then(postVersion);
  const respond = async (id: number, request: ThreadRequest): Promise<void> => {
    await started;
    post({ kind: "response", id, response: await handle(runner, request, services) });
  };
  port.on("message", ([id, request]: [number, ThreadRequest]) => void respond(id, request));
  await started;
  // On a shared core, the clients' thread comes first.
  lowerThreadPriority(5);
}

async function handle(
  runner: BatchRunner,
  request: ThreadRequest,
  services: WatchedFileDependencies,
): Promise<ThreadResponse> {
  if (request.kind === "run") {
    return { kind: "outcomes", ...(await respondToBatch(request.batch, (messages) => runner.run(messages, services))) };
  }
  if (request.kind === "handOver") return { kind: "state", state: runner.handOver?.() ?? null };
  if (request.kind === "takeOver") runner.takeOver?.(request.state);
  if (request.kind === "reload") await runner.reload();
  return { kind: "done" };
}

/** Unpacks a batch, and packs the outcomes that `run` returns for its first messages. */
export async function respondToBatch(
  batch: Packed,
  run: (messages: readonly ThreadMessage[]) => ReturnType<BatchRunner["run"]>,
): Promise<BatchResponse> {
  const begin = cpuMilliseconds();
  const messages = unpackMessages(batch);
  const outcomes = await run(messages);
  assert(outcomes.length > 0 && outcomes.length <= messages.length, "a batch must make progress");
  return { batch: packOutcomes(outcomes), cpuMilliseconds: cpuMilliseconds() - begin };
}
