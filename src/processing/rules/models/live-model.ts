// A model file whose changes are applied between two batches.
import {
  AkasaError,
  assert,
  type Logger,
  systemClock,
  WatchedFile,
  type WatchedFileDependencies,
  withSummary,
} from "../../../foundation/base/mod.ts";
import type { BatchResponse, Packed, ThreadMessage } from "../thread/batch.ts";
import { BatchQueue, type OutcomeListener } from "../thread/batch-queue.ts";
import { GuestTrap } from "../wasm/guest.ts";
import { mismatchOf, type ModelExpressions } from "./model-expressions.ts";
import type { RuleSource } from "./model-requests.ts";
import { ModelRuntime } from "./model-runtime.ts";
import { updateProblemOf } from "./model-update.ts";
import { ModelVersion } from "./model-version.ts";
import type { Signature } from "./signature.ts";

/** The default limits of a model, in a rule and in a flow. */
export const modelDefaults = { memoryMegabytes: 512, timeoutMilliseconds: 5000 } as const;

/** A model's file and limits. */
export interface ModelOptions {
  readonly file: string;
  readonly memoryMegabytes: number;
  readonly timeoutMilliseconds: number;
  /** False: one message per call, even if the rows are independent. */
  readonly mayBatch: boolean;
  /** Null for a flow step, which evaluates its own expressions. */
  readonly rule: RuleSource | null;
  /** A shadow affects no message, so it need not fit its previous version. */
  readonly isShadow?: boolean;
}

/** A validated version stays loaded for this long, because it is usually started next. */
const validatedMilliseconds = 10_000;

/** The started models of this thread. A file must fit them even if a reload opens it for a new rule object. */
const started = new Set<LiveModel>();

/** The digests of the models that are being uploaded with `force`. */
const forced = new Set<string>();

/** Announces a forced upload, or its end, to a thread that may run models. */
export interface ModelForce {
  /** SHA-256 of the new file. */
  readonly digest: string;
  readonly phase: "begin" | "end";
}

/** The active version of a model file. It has the same methods as a `RuleThread`. */
export class LiveModel {
  /** Set before the start of a dry run: a rule logs the tensors of each message. */
  isTrial = false;
  readonly options: ModelOptions;
  readonly expressions: ModelExpressions;
  readonly #queue = new BatchQueue((batch) => this.#runBatch(batch));
  readonly #rule: string;
  #version: ModelVersion;
  #logger: Logger | null = null;
  #watched: WatchedFile<void> | null = null;
  #isClosed = false;

  private constructor(options: ModelOptions, expressions: ModelExpressions, version: ModelVersion) {
    this.options = options;
    this.expressions = expressions;
    this.#rule = JSON.stringify(options.rule);
    this.#version = version;
  }

  /** Validates the model without starting it. @throws AkasaError if it is invalid, or does not fit the expressions */
  static async open(options: ModelOptions, expressions: ModelExpressions): Promise<LiveModel> {
    return new LiveModel(options, expressions, await readFitting(options, expressions, options.file));
  }

  /** Validates `candidate` as the next version of the file. @throws AkasaError */
  static async checkUpdate(options: ModelOptions, expressions: ModelExpressions, candidate: string): Promise<void> {
    const { signature, digest } = await readFitting(options, expressions, candidate);
    if (options.isShadow === true || forced.has(digest) || usersOf(options).length > 0) return;
    // The model runs in another thread or on another node. Any model may replace an invalid file.
    const current = await LiveModel.open(options, expressions).catch(() => null);
    refuse(current && updateProblemOf(current, { signature, expressions }));
  }

  /** Between the two phases, the model need not fit the version that it replaces. */
  static async force({ digest, phase }: ModelForce): Promise<void> {
    if (phase === "begin") return void forced.add(digest);
    for (const model of started) {
      // The same file may have been copied, and refused, before its upload.
      if (model.problem !== null) model.#watched?.invalidate();
      await model.reload();
    }
    forced.delete(digest);
  }

  get version(): ModelVersion {
    return this.#version;
  }

  get digest(): string {
    return this.#version.digest;
  }

  get messageMilliseconds(): number {
    return this.#queue.messageMilliseconds;
  }

  get dataDigest(): string {
    return "";
  }

  get signature(): Signature {
    return this.#version.signature;
  }

  /** True if waiting messages share a call of the model. */
  get isBatched(): boolean {
    return this.options.mayBatch && this.#version.rows === "independent";
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Why the last reload failed; null if it succeeded. */
  get problem(): string | null {
    return this.#watched?.problem ?? null;
  }

  /** Keeps the model loaded, and watches its file. @throws AkasaError if the file has become invalid */
  async watch(services: WatchedFileDependencies): Promise<void> {
    this.#logger = services.logger;
    this.#version.hold(this);
    started.add(this);
    const options = {
      path: this.options.file,
      name: "model",
      read: () => this.#activate(),
      fields: () => ({ sha256: this.digest, batched: this.isBatched }),
      stays: "the previous version",
    };
    this.#watched = await WatchedFile.open(options, services);
    if (this.#isClosed) this.close();
  }

  async reload(): Promise<void> {
    await this.#watched?.reload();
  }

  async ready(): Promise<void> {
    await this.handOver();
  }

  run(message: ThreadMessage, listener: OutcomeListener): void {
    assert(this.options.rule !== null, "only a rule sends whole messages to the thread");
    this.#queue.run(message, listener);
  }

  /** A model has no state, but a successor that waits for the state keeps the order of the outcomes. */
  handOver(): Promise<Uint8Array | null> {
    return this.#queue.enqueue(async () => null);
  }

  takeOver(state: Uint8Array | null | Promise<Uint8Array | null>): void {
    void this.#queue.enqueue(async () => state);
  }

  /** Frees the model after its waiting messages. */
  close(): void {
    this.#isClosed = true;
    started.delete(this);
    this.#version.endAttempt();
    this.#watched?.close();
    void this.#queue.enqueue(async () => {
      using _ = this.#version.hold();
      this.#version.release(this);
      await ModelRuntime.call(this.#version.resident, { kind: "forgetRule", rule: this.#rule });
    });
  }

  async #activate(): Promise<void> {
    const version = await readFitting(this.options, this.expressions, this.options.file);
    if (this.#isClosed) return;
    if (version.digest !== this.digest) {
      version.hold(this);
      this.#version.release(this);
      this.#version = version;
    }
  }

  async #runBatch(batch: Packed): Promise<BatchResponse | GuestTrap> {
    const { resident, rows } = this.#version;
    using _ = this.#version.hold();
    const request = { kind: "rule", rule: this.#rule, rows, logsTensors: this.isTrial, batch } as const;
    const response = await ModelRuntime.call(resident, request, this.options.timeoutMilliseconds);
    if (response instanceof GuestTrap) return response;
    for (const tensors of response.tensors) this.#logger?.debug("model has run", { tensors });
    return response;
  }
}

function usersOf({ file }: ModelOptions): readonly LiveModel[] {
  return [...started].filter(({ options }) => options.file === file && options.isShadow !== true);
}

function refuse(problem: string | null): void {
  if (problem !== null) throw withSummary(new AkasaError("file_malformed", problem));
}

async function readFitting(options: ModelOptions, expressions: ModelExpressions, path: string): Promise<ModelVersion> {
  const version = await ModelVersion.read(path, options);
  const timer = systemClock.after(validatedMilliseconds, () => version.release(timer));
  version.hold(timer);
  const { signature } = version;
  const users = forced.has(version.digest) ? [] : usersOf(options);
  for (const user of users) refuse(updateProblemOf(user, { signature, expressions }));
  refuse(mismatchOf(expressions, signature));
  return version;
}
