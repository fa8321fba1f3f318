// Runs the steps of a flow on its batches.
import { assert, defaultValuesMax, nextTurn, silentLogger, withSummary } from "../../../foundation/base/mod.ts";
import {
  bytesPerValue,
  type Expression,
  isCausedByNull,
  type MessageNames,
  plainValue,
  presentValue,
  UnknownUserName,
  type ValueLimit,
} from "../../rules/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { Row } from "../driver.ts";
import type { ExpressionText, StepDefinition } from "../definition/flow-definition.ts";
import type { BeginWork } from "../worker/batch-mark.ts";
import { birthsPublisher, type DecodeStep } from "./decode-step.ts";
import { partsMax, split } from "./for-each-step.ts";
import type { ModelStep } from "./model-step.ts";
import type { ModuleHost } from "./module-host.ts";
import { problemsOf, type StepFailure } from "./module-results.ts";
import {
  type Fields,
  type Step,
  StepCompiler,
  type StepsOptions,
  type StepStates,
  type Target,
} from "./step-compiler.ts";
import { StepMessage, StepRow } from "./step-message.ts";
import { timeFromStored } from "./stored-time.ts";
import { isMissingKey, problemIn, type Unparsable } from "./unparsable.ts";
import { removedPosition } from "../windows/closed-window.ts";
import { RemovedWindows } from "../windows/removed-windows.ts";
import type { SilenceStep } from "../windows/silence-step.ts";
import { type WindowOutcome, WindowStep } from "../windows/window-step.ts";
import type { WindowTable } from "../windows/window-table.ts";

/** The progress of a batch through the steps. */
interface BatchRun {
  readonly batch: readonly BatchMessage[];
  readonly beginWork: BeginWork | undefined;
  /** Number of additional messages that have been derived from each message, by batch index. */
  readonly made: Map<number, number>;
  /** Retried dead letters and closed windows, by the position after which they enter. */
  readonly entering: Map<number, StepMessage[]>;
  /** The messages that have failed before their first step, until a slice reports them. */
  readonly refused: StepsResult["failures"][number][];
  /** Messages that wait before a step, or before the expressions of the sink, innermost step last. */
  readonly deferred: { readonly step: number; readonly messages: readonly StepMessage[] }[];
}

/**
 * After this many parts, `for_each` defers the remaining messages of the batch, which bounds memory use. The parts of
 * one message stay together, so their ids do not depend on the other messages in the batch.
 */
const slicePartsMax = 5000;

/** A step that has decoded this much defers the remaining messages of the batch until its results are written. */
const sliceBytesMax = defaultValuesMax * bytesPerValue;

const mayBeOutdated = "window: a correction may have followed this result; its record exceeded max_bytes";

const lacksStep = "window: the flow no longer has the step of this window, or an edit has ended the window";

const absent = Symbol("absent");

/** Why an expression failed for a message. */
class Failure {
  /** It may quote the payload. */
  readonly reason: string;

  constructor(name: string, expression: Expression, error: unknown) {
    this.reason = `${name}: ${expression.text}: ${problemIn(error)}`;
  }

  of(message: StepMessage): StepFailure {
    return { message, reason: this.reason };
  }
}

/** The output of the steps for one batch. */
export interface StepsResult {
  /** The rows to write, in order, each with the batch index of its input message. */
  readonly rows: ReadonlyMap<Row, number>;
  /** Why messages, or some of their parts, failed, by batch index. */
  readonly problems: ReadonlyMap<number, string>;
  /** Each message or part that failed, with its step, such as `steps.0.select`. A step cannot quote the payload. */
  readonly failures: readonly (StepFailure & { readonly step: string })[];
  /** The messages and parts for which a `where` step has read a null. */
  readonly unparsable: readonly Unparsable[];
  /** Runs the steps on the rest of the batch. Null if the batch is complete. */
  readonly next: (() => Promise<StepsResult>) | null;
}

/** The steps of a flow, and the expressions of its target. */
export class FlowSteps {
  readonly #steps: readonly Step[];
  readonly #target: Target;
  readonly #onStep: StepsOptions["onStep"];
  readonly #limit: ValueLimit;
  readonly #windows: WindowTable;
  readonly #removed: RemovedWindows;

  /**
   * @param values the sink's expressions, by name
   * @param options required to run module steps; without them, such steps are only validated
   * @param origin whether the messages come from a `source`
   * @throws TypeError if an expression is invalid
   */
  constructor(
    steps: readonly StepDefinition[],
    values: Readonly<Record<string, ExpressionText>>,
    options: StepsOptions | null = null,
    origin: { readonly hasSource: boolean } = { hasSource: false },
  ) {
    const compiler = new StepCompiler(options, origin);
    this.#limit = compiler.limit;
    this.#windows = compiler.windows;
    this.#removed = new RemovedWindows(compiler.windows, options?.dependencies.logger ?? silentLogger);
    this.#onStep = options?.onStep;
    this.#steps = steps.flatMap((step, index) => compiler.step(step, steps.slice(0, index)));
    this.#target = compiler.target(values);
  }

  /**
   * Runs all steps on a batch. Failures of individual messages are part of the result.
   * @param beginWork marks the batch while the steps run, but not while a module is loaded
   * @throws Error if a module cannot be loaded, for example because its file is missing
   */
  async run(batch: readonly BatchMessage[], beginWork?: BeginWork): Promise<StepsResult> {
    const positions = this.#steps.filter((step) => "position" in step).length;
    // Only opening can throw. The caller then repeats the run, so no module may have seen the batch by then.
    for (const step of this.#steps) if (step.kind === "decode") step.decode.open(this.#limit);
    for (const module of this.#withFiles()) await module.open();
    for (const step of this.#steps) if (step.kind === "window") step.window.beginBatch(batch);
    this.silence?.beginBatch(batch);
    this.#removed.beginBatch(batch);
    const keeper = this.#firstTimeWindow;
    const refused: BatchRun["refused"] = [];
    const isCurrent = (message: StepMessage): boolean => {
      if (!this.#canResume(message, positions)) {
        refused.push({ message, step: "window", reason: lacksStep });
        return false;
      }
      const state = keeper?.admit(batch[message.source.place] as BatchMessage) ?? "current";
      if (state === "unknown") refused.push({ message, step: "window", reason: mayBeOutdated });
      return state === "current";
    };
    // A marker is not a message, even if the flow no longer has the Sparkplug step that reads it from the batch.
    const messages = batch
      .map((message, place) => stepMessageOf(message, place, this.#limit))
      .filter((message) => message.publication.publisherId !== birthsPublisher && isCurrent(message));
    // A retried dead letter enters after the last module that it has passed.
    const entering = Map.groupBy(messages, ({ source }) => Math.min(source.checkpoint?.modules ?? 0, positions));
    const first = entering.get(0) ?? [];
    // A message keeps its parsed payload, so nothing may refer to it after its slice.
    entering.delete(0);
    return this.#runFrom(0, first, { batch, beginWork, made: new Map(), entering, refused, deferred: [] });
  }

  /** False for a closed window or a report whose step is gone. Other steps would take it for a reading. */
  #canResume({ source: { result, checkpoint } }: StepMessage, positions: number): boolean {
    if (result === undefined || checkpoint?.modules !== result.position) return true;
    if (result.position === removedPosition) return false;
    const entry = Math.min(result.position, positions);
    return this.#steps.some((step) => "position" in step && step.kind !== "module" && step.position === entry);
  }

  /** Runs the steps from index `start` on. */
  async #runFrom(start: number, input: readonly StepMessage[], run: BatchRun): Promise<StepsResult> {
    const endWork = run.beginWork?.();
    using _ = { [Symbol.dispose]: () => endWork?.() };
    const { made, entering, deferred } = run;
    const failures = run.refused.splice(0);
    const failIn = (step: string) => (failure: StepFailure) => void failures.push({ ...failure, step });
    const unparsable: Unparsable[] = [];
    let messages = input;
    for (const [index, step] of this.#steps.entries()) {
      if (index < start) continue;
      if (step.kind === "closed_window" || step.kind === "silence_report") {
        messages = merged([...messages], entering.get(step.position));
        entering.delete(step.position);
      }
      const [given, fail] = [messages, failIn(step.place)];
      const skip = (message: StepMessage, error: unknown): void =>
        void unparsable.push({ message, step: step.place, error });
      const mapSlice = (apply: (message: StepMessage) => StepMessage | null): StepMessage[] =>
        Array.from(this.#sliceOf(given, index, run), apply).filter((message) => message !== null);
      if (step.kind === "where") messages = mapSlice((one) => (isTrue(step.condition, one, fail, skip) ? one : null));
      else if (step.kind === "select") messages = mapSlice((one) => selected(step.fields, one, fail));
      else if (step.kind === "time") messages = mapSlice((one) => timed(step, one, fail));
      else if (step.kind === "window") messages = mapSlice((one) => step.window.run(one, fail));
      else if (step.kind === "closed_window") messages = mapSlice((one) => step.window.resume(one, fail));
      else if (step.kind === "silence") messages = mapSlice((one) => step.silence.run(one, fail));
      else if (step.kind === "silence_report") messages = mapSlice((one) => step.silence.resume(one, fail));
      else if (step.kind === "model") messages = await step.model.run(this.#sliceOf(given, index, run), fail);
      else if (step.kind === "decode") {
        // Births must be applied in order, so the step does not see the messages that an earlier step has deferred.
        const batch = run.batch.slice(0, deferred.at(-1)?.messages[0]?.source.place);
        const { decoded, left } = step.decode.run(messages, batch, fail);
        if (left.length > 0) deferred.push({ step: index, messages: left });
        messages = decoded;
      } else if (step.kind === "for_each") {
        const parts: StepMessage[] = [];
        for (const message of this.#sliceOf(messages, index, run, () => parts.length >= slicePartsMax)) {
          const values = evaluated([["for_each", step.list]], message.names);
          if (values instanceof Failure) fail(values.of(message));
          else split(message, values["for_each"], step.names, { made, parts, partsMax: step.partsMax, fail });
        }
        // Later steps that derive ids or read the batch need all parts of a message together.
        const mayDivide = this.#steps.slice(index + 1).every(({ kind }) => ["where", "select", "time"].includes(kind));
        const [first = [], ...later] = mayDivide ? slicesOf(parts) : [parts];
        for (const slice of later.toReversed()) deferred.push({ step: index + 1, messages: slice });
        messages = first;
      } else {
        const { position } = step;
        const output = await step.module.run(messages, { position, made });
        output.failures.forEach(fail);
        messages = merged(output.results, entering.get(position));
        entering.delete(position);
      }
      this.#onStep?.(step.place, messages);
    }
    const rows = new Map<Row, number>();
    for (const message of this.#sliceOf(messages, this.#steps.length, run)) {
      const values = evaluated(this.#target.fields, message.names);
      if (values instanceof Failure) {
        failures.push({ ...values.of(message), step: "an expression in `to`" });
        continue;
      }
      const reason = this.#target.claim(message, values);
      if (reason !== null) failures.push({ message, step: "window", reason });
      else rows.set(new StepRow(message, values, run.batch[message.source.place]), message.source.place);
    }
    const next = deferred.length === 0 ? null : this.#continuationOf(run);
    return { rows, problems: problemsOf(failures), failures, unparsable, next };
  }

  /** The caller may keep the function, so it must not refer to messages, which keep their parsed payloads. */
  #continuationOf(run: BatchRun): () => Promise<StepsResult> {
    return async () => {
      await nextTurn();
      const rest = run.deferred.pop();
      assert(rest !== undefined, "each slice is continued once");
      return this.#runFrom(rest.step, rest.messages, run);
    };
  }

  /** Yields messages until a step has used its memory, and defers the rest. The parts of a message stay together. */
  *#sliceOf(
    messages: readonly StepMessage[],
    step: number,
    { deferred }: BatchRun,
    isFull?: () => boolean,
  ): Generator<StepMessage, undefined, undefined> {
    const end = this.#limit.decodedBytes + sliceBytesMax;
    for (let index = 0; index < messages.length; index++) {
      const message = messages[index] as StepMessage;
      const mayEnd = this.#limit.decodedBytes > end || isFull?.() === true;
      if (mayEnd && message.source.place !== messages[index - 1]?.source.place) {
        deferred.push({ step, messages: messages.slice(index) });
        return;
      }
      yield message;
    }
  }

  /** Number of completed module calls, which shows whether a long run is making progress. */
  get completedCalls(): number {
    return this.#withFiles().reduce((sum, module) => sum + module.completedCalls, 0);
  }

  /** Stops waiting for a pending module call, and repeats it with the same messages. */
  repeatPendingCall(): void {
    for (const module of this.#modules()) module.repeatPendingCall();
  }

  /** The step that decodes Sparkplug B, if any. */
  get sparkplug(): DecodeStep | null {
    for (const step of this.#steps) if (step.kind === "decode" && step.decode.births !== null) return step.decode;
    return null;
  }

  /** The flow's `silence` step, if any. */
  get silence(): SilenceStep | null {
    return this.#steps.find((step) => step.kind === "silence")?.silence ?? null;
  }

  /** Call before the first batch. */
  restoreWindows(records: readonly string[]): void {
    this.#removed.restore(records);
  }

  /**
   * Call at the end of each batch. Returns null if the flow has no windows.
   * @param time closes the time windows that are due by then, in milliseconds since 1970
   * @param unwritten the batch indexes of the messages that may be retried
   */
  takeWindowChanges(time?: number, unwritten: Iterable<number> = []): WindowOutcome | null {
    this.#firstTimeWindow?.recordResults(unwritten);
    const steps = this.#steps.flatMap((step) => (step.kind === "window" ? [step.window] : []));
    if (!this.#windows.isInUse) return null;
    const { reports = [], dueAt = Infinity } = this.silence?.endBatch(time) ?? {};
    const removed = this.#removed.endBatch(time);
    const outcome = WindowStep.endBatch(this.#windows, steps, time);
    const closed = [...outcome.closed, ...reports, ...removed.closed];
    return { ...outcome, closed, dueAt: Math.min(outcome.dueAt, dueAt, removed.dueAt) };
  }

  /** True if there is a module or a similar step, in which case {@link run} may be slow or fail. */
  get hasModules(): boolean {
    return (
      this.#withFiles().length > 0 ||
      this.#hasWindows ||
      this.#steps.some((step) => step.kind === "decode" && step.decode.runsInOrder)
    );
  }

  /**
   * The form in which a flow keeps a held topic in memory. The parts from `for_each` may not fit, so such steps run
   * again on the `messages`, which a module's state forbids. After a restart, held Sparkplug B data would be decoded
   * with later births, and a held reading would enter its window again.
   */
  get holding(): "rows" | "messages" | "never" {
    if (this.sparkplug !== null || this.#hasWindows) return "never";
    if (this.#steps.every(({ kind }) => kind !== "for_each")) return "rows";
    return this.#modules().length === 0 ? "messages" : "never";
  }

  /** Checks the module files for changes immediately. Returns the errors of the modules that failed to load. */
  async reload(): Promise<string[]> {
    const problems = await Promise.all(this.#withFiles().map((module) => module.reload()));
    return problems.filter((problem) => problem !== null);
  }

  /** Returns the state for the next version of this flow. */
  handOver(): StepStates {
    return Object.fromEntries(this.#modules().map((module) => [module.name, module.handOver()]));
  }

  close(): void {
    for (const module of this.#withFiles()) module.close();
    for (const step of this.#steps) if (step.kind === "decode") step.decode.close();
  }

  /** Null if the step with this index is not a model. */
  modelAt(index: number): ModelStep | null {
    const step = this.#steps.find(({ place }) => place === `steps.${index}.model`);
    return step?.kind === "model" ? step.model : null;
  }

  /** It keeps the latest results of all steps with `seconds`. */
  get #firstTimeWindow(): WindowStep | null {
    const step = this.#steps[this.#steps.findIndex(({ kind }) => kind === "closed_window") - 1];
    return step?.kind === "window" ? step.window : null;
  }

  get #hasWindows(): boolean {
    return this.#steps.some(({ kind }) => kind === "window" || kind === "silence");
  }

  #withFiles(): (ModuleHost | ModelStep)[] {
    return [...this.#modules(), ...this.#steps.flatMap((step) => (step.kind === "model" ? [step.model] : []))];
  }

  #modules(): ModuleHost[] {
    return this.#steps.flatMap((step) => (step.kind === "module" ? [step.module] : []));
  }
}

function stepMessageOf({ number, publication, retry }: BatchMessage, place: number, limit: ValueLimit): StepMessage {
  const id = retry?.id ?? number;
  if (retry === undefined) return new StepMessage({ place, number, limit }, id, publication);
  const { modules, parts, windows, result } = retry;
  const time = retry.time === undefined ? undefined : timeFromStored(retry.time);
  const checkpoint = modules > 0 && { checkpoint: { id, modules, publication, inputId: id, time } };
  return new StepMessage(
    { place, number, limit, time, windows, result, ...checkpoint, ...(parts && { retried: parts }) },
    id,
    publication,
  );
}

function merged(results: StepMessage[], retried: readonly StepMessage[] | undefined): StepMessage[] {
  if (retried === undefined) return results;
  return [...results, ...retried].toSorted((one, other) => one.source.place - other.source.place);
}

function selected(fields: Fields, message: StepMessage, fail: (failure: StepFailure) => void): StepMessage | null {
  const values = evaluated(fields, message.names);
  if (!(values instanceof Failure)) return message.select(values);
  fail(values.of(message));
  return null;
}

function timed(
  { from, reader }: Extract<Step, { kind: "time" }>,
  message: StepMessage,
  fail: (failure: StepFailure) => void,
): StepMessage | null {
  try {
    const value = presentValue(from.evaluate(message.names), absent);
    // Without the optional field, `at` keeps its value.
    if (value === absent) return message.at(message.source.time ?? new Date(message.receivedAt));
    return message.at(reader.read(value, message.receivedAt), { isTimeParsed: !(value instanceof Date) });
  } catch (error) {
    fail(new Failure("time", from, error).of(message));
    return null;
  }
}

/** Only the parts of a large Sparkplug message need several slices. */
function slicesOf(parts: readonly StepMessage[]): (readonly StepMessage[])[] {
  const size = slicePartsMax + partsMax;
  return Array.from({ length: Math.ceil(parts.length / size) }, (_, at) => parts.slice(at * size, (at + 1) * size));
}

/** A missing or null field counts as false: it is how a condition selects one kind of device. */
function isTrue(
  condition: Expression,
  message: StepMessage,
  fail: (failure: StepFailure) => void,
  skip: (message: StepMessage, error: unknown) => void,
): boolean {
  try {
    const result = condition.evaluate(message.names);
    if (typeof result === "boolean") return result;
    const error = withSummary(new TypeError("the condition is neither true nor false"));
    if (presentValue(result) !== null) throw error;
    skip(message, error);
  } catch (error) {
    if (isCausedByNull(error)) skip(message, error);
    // After any other failure, the condition might accept the message, so it is kept as a dead letter.
    else if (error instanceof UnknownUserName) fail({ message, reason: error.message });
    else if (!isMissingKey(error)) fail(new Failure("where", condition, error).of(message));
  }
  return false;
}

/** True for values that every sink accepts. Numbers and containers need a further check. */
function isPlain(value: unknown): boolean {
  // A duration from the payload may produce an invalid date.
  if (value instanceof Date) return !Number.isNaN(value.getTime());
  return typeof value === "string" || typeof value === "bigint" || typeof value === "boolean";
}

/**
 * Returns the values by name, or the first failure. A number that cannot be serialized, such as 1.0 / 0.0, is an error
 * here, because a driver would retry it forever.
 */
function evaluated(fields: Fields, names: MessageNames): Readonly<Record<string, unknown>> | Failure {
  const values: Record<string, unknown> = Object.create(null) as Record<string, unknown>;
  for (const [name, expression] of fields) {
    try {
      const value = expression.evaluate(names);
      if (!isPlain(value)) plainValue(value);
      values[name] = value;
    } catch (error) {
      return new Failure(name, expression, error);
    }
  }
  return values;
}
