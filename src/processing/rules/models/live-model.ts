// A model file that runs in a thread. Each version has its own thread, so a new version loads while the active version
// handles messages, and ending the old thread frees all of its memory.
import { AkasaError, WatchedFile, type WatchedFileDependencies } from "../../../foundation/base/mod.ts";
import { minimalEnv } from "../../../foundation/async/mod.ts";
import type { RuleOptions } from "../../../mqtt/hooks/mod.ts";
import type { ThreadMessage } from "../thread/batch.ts";
import { type OutcomeListener, RuleThread } from "../thread/rule-thread.ts";
import { mismatchOf, type ModelExpressions } from "./model-expressions.ts";
import { type ModelVersion, readModel } from "./read-model.ts";
import type { Signature } from "./signature.ts";

/** The default limits of a model, in a rule and in a flow. */
export const modelDefaults = { memoryMegabytes: 512, timeoutMilliseconds: 5000 } as const;

/** The source of a rule, which the model's thread compiles again. */
export interface RuleSource {
  readonly options: RuleOptions;
  /** Base directory for file paths. */
  readonly from: string;
}

/** A model's file and limits. */
export interface ModelOptions {
  readonly file: string;
  readonly memoryMegabytes: number;
  readonly timeoutMilliseconds: number;
  /** False: one message per call, even if the rows are independent. */
  readonly mayBatch: boolean;
  /** Null if the caller evaluates the expressions, and exchanges serialized tensors with the thread. */
  readonly rule: RuleSource | null;
}

/** The `workerData` of a model's thread. */
export interface ModelThreadData extends Pick<ModelOptions, "rule"> {
  readonly version: ModelVersion;
  readonly isBatched: boolean;
  readonly logsTensors: boolean;
}

const program = new URL(`./model-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);

/** The active version of a model file. It has the same methods as {@link RuleThread}. */
export class LiveModel {
  /** If set before the start, a rule logs the inputs and outputs of each message. Only for `akasa rules test`. */
  logsTensors = false;
  readonly #options: ModelOptions;
  readonly #expressions: ModelExpressions;
  #version: ModelVersion;
  #thread: RuleThread;
  #watched: WatchedFile<void> | null = null;
  #isClosed = false;

  private constructor(options: ModelOptions, expressions: ModelExpressions, version: ModelVersion) {
    this.#options = options;
    this.#expressions = expressions;
    this.#version = version;
    this.#thread = this.#threadFor(version);
  }

  /** Validates the model without starting it. @throws AkasaError if it is invalid, or does not fit the expressions */
  static async open(options: ModelOptions, expressions: ModelExpressions): Promise<LiveModel> {
    return new LiveModel(options, expressions, await readFitting(options, expressions));
  }

  get digest(): string {
    return this.#version.digest;
  }

  get messageMilliseconds(): number {
    return this.#thread.messageMilliseconds;
  }

  get dataDigest(): string {
    return "";
  }

  get signature(): Signature {
    return this.#version.signature;
  }

  /** True if waiting messages share a call of the model. */
  get isBatched(): boolean {
    return this.#options.mayBatch && this.#version.hasIndependentRows;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Why the last reload failed; null if it succeeded. */
  get problem(): string | null {
    return this.#watched?.problem ?? null;
  }

  /** Starts the thread, and watches the file. @throws AkasaError if the thread fails to start */
  async watch(services: WatchedFileDependencies): Promise<void> {
    await this.#thread.watch(services);
    const options = {
      path: this.#options.file,
      name: "model",
      read: () => this.#activate(services),
      fields: () => ({ sha256: this.digest, batched: this.isBatched }),
      stays: "the previous version",
    };
    this.#watched = await WatchedFile.open(options, services);
    if (this.#isClosed) this.#watched.close();
  }

  async reload(): Promise<void> {
    await this.#watched?.reload();
  }

  ready(): Promise<void> {
    return this.#thread.ready();
  }

  run(message: ThreadMessage, listener: OutcomeListener): void {
    this.#thread.run(message, listener);
  }

  /** A model has no state, but a successor that waits for the state keeps the order of the outcomes. */
  handOver(): Promise<Uint8Array | null> {
    return this.#thread.handOver();
  }

  takeOver(state: Uint8Array | null | Promise<Uint8Array | null>): void {
    this.#thread.takeOver(state);
  }

  close(): void {
    this.#isClosed = true;
    this.#watched?.close();
    this.#thread.close();
  }

  async #activate(services: WatchedFileDependencies): Promise<void> {
    const version = await readFitting(this.#options, this.#expressions);
    if (version.digest === this.digest) return;
    const next = this.#threadFor(version);
    await next.watch(services);
    if (this.#isClosed) return next.close();
    next.takeOver(this.#thread.handOver());
    this.#thread.close();
    [this.#version, this.#thread] = [version, next];
  }

  #threadFor(version: ModelVersion): RuleThread {
    const { file, timeoutMilliseconds, mayBatch, rule } = this.#options;
    const isBatched = mayBatch && version.hasIndependentRows;
    const workerOptions = (): { workerData: ModelThreadData; env: NodeJS.ProcessEnv } => ({
      workerData: { version, rule, isBatched, logsTensors: this.logsTensors },
      env: minimalEnv(),
    });
    return new RuleThread({
      program,
      file,
      digest: version.digest,
      dataDigest: "",
      workerOptions,
      timeoutMilliseconds,
    });
  }
}

async function readFitting(
  { file, memoryMegabytes }: ModelOptions,
  expressions: ModelExpressions,
): Promise<ModelVersion> {
  const version = await readModel(file, memoryMegabytes);
  const mismatch = mismatchOf(expressions, version.signature);
  if (mismatch !== null) throw new AkasaError("file_malformed", mismatch);
  return version;
}
