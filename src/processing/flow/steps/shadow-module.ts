import { type Clock, errorDetail, type Timer } from "../../../foundation/base/mod.ts";
import { resultLine, ShadowComparison, type ShadowStats, shownPayload } from "../../rules/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import { addResults, partOf, problemsOf, type ModuleOutput } from "./module-results.ts";
import { type StepModule, TimeSlice } from "./step-module.ts";
import { propertiesOf, StepMessage, withParts } from "./step-message.ts";

/** Dependencies of a {@link ShadowModule}. */
export interface ShadowModuleOptions {
  /** @throws AkasaError if the module cannot be loaded, for example because its file is missing */
  readonly open: () => Promise<StepModule>;
  readonly clock: Clock;
  /** Receives the comparison statistics, at most twice per second. */
  readonly onStats: (reading: ShadowStats) => void;
  /** Called when the module starts and stops running. */
  readonly onRun: (isRunning: boolean) => void;
}

/** The inputs and results of the active module. */
export interface LiveRun {
  readonly messages: readonly StepMessage[];
  readonly results: readonly StepMessage[];
  readonly problems: ReadonlyMap<number, string>;
  /** Messages per call. If absent, as many as the module accepts. */
  readonly callSize?: number;
}

/** A running comparison. */
interface Task {
  /** The module version that the task started with; null while the module is loading. */
  version: string | null;
}

/** Minimum interval between two reports. */
const reportMilliseconds = 500;

/** Delay before retrying a module that failed to load. */
const openPauseMilliseconds = 1000;

/**
 * Time budget per minute for failing calls. Exceeding it disables the module for a minute, or until its file changes.
 */
const failingMillisecondsMax = 1000;
const minute = 60_000;

/**
 * Runs a shadow module on messages that the active module has already processed, and compares the results. The shadow
 * module cannot affect the messages. Batches that arrive while it is busy are skipped.
 */
export class ShadowModule {
  readonly #options: ShadowModuleOptions;
  readonly #comparison = new ShadowComparison();
  #module: StepModule | null = null;
  /** Null while idle. */
  #task: Task | null = null;
  #failingSince = 0;
  #failingMilliseconds = 0;
  #disabledUntil = 0;
  /** The version that is disabled. */
  #disabledVersion = "";
  #timer: Timer | null = null;
  #closed = false;

  constructor(options: ShadowModuleOptions) {
    this.#options = options;
  }

  /** Starts a comparison in the background. */
  offer(run: LiveRun): void {
    if (this.#isBusy || this.#isDisabled) this.#comparison.count("skipped", run.messages.length);
    else {
      const task: Task = { version: null };
      this.#task = task;
      void this.#try(run, task).finally(() => {
        if (this.#task === task) this.#task = null;
        // The comparison may finish after the report scheduled below, and no further message may arrive.
        this.#scheduleReport();
      });
    }
    this.#scheduleReport();
  }

  /** Checks the module's file for changes immediately. */
  reload(): void {
    void this.#module?.reload();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#module?.close();
  }

  #scheduleReport(): void {
    if (this.#closed) return;
    this.#timer ??= this.#options.clock.after(reportMilliseconds, () => {
      this.#timer = null;
      this.#options.onStats(this.#comparison.read());
    });
  }

  /** A call may never return, so a task of an outdated version does not count. */
  get #isBusy(): boolean {
    const task = this.#task;
    return task !== null && (task.version === null || task.version === this.#module?.version);
  }

  get #isDisabled(): boolean {
    return this.#options.clock.now() < this.#disabledUntil && (this.#module?.version ?? "") === this.#disabledVersion;
  }

  async #try(run: LiveRun, task: Task): Promise<void> {
    const { onRun, clock } = this.#options;
    const { messages } = run;
    const comparison = this.#comparison;
    onRun(true);
    try {
      const module = this.#module ?? (await this.#open());
      task.version = module.version;
      comparison.begin(module.version);
      const turn = new TimeSlice(clock, onRun);
      let milliseconds = 0;
      const output: ModuleOutput = { position: 0, made: new Map(), results: [], failures: [] };
      // Pass copies: a JavaScript module could mutate bytes that are still to be written.
      const copies = messages.map(
        ({ source, id, publication }) => new StepMessage(source, id, withParts(publication, {})),
      );
      for (let next = 0; next < copies.length;) {
        if (next > 0) await turn.end();
        const part = partOf(copies, next, run.callSize ?? Infinity, module.together);
        const begin = clock.now();
        await this.#runPart(module, part, output);
        milliseconds += clock.now() - begin;
        next += part.length;
        // The flow has been closed, or a new version has started.
        if (this.#closed || this.#task !== task) return;
      }
      comparison.time(messages.length, milliseconds);
      this.#compare(run, { messages, results: output.results, problems: problemsOf(output.failures) });
    } catch (error) {
      comparison.count("failed", messages.length);
      this.#keepFailure(messages, error);
      this.#disabledUntil = clock.now() + openPauseMilliseconds;
      this.#disabledVersion = this.#module?.version ?? "";
    } finally {
      onRun(false);
    }
  }

  async #open(): Promise<StepModule> {
    const module = await this.#options.open();
    if (this.#closed) module.close();
    this.#module = module;
    return module;
  }

  /** Bisects failing calls as for the active module, until the failure budget is used up. */
  async #runPart(module: StepModule, messages: readonly StepMessage[], output: ModuleOutput): Promise<void> {
    const { version } = module;
    const begin = this.#options.clock.now();
    try {
      if (this.#isDisabled) throw new Error("shadow module disabled for a minute: failing calls took too long");
      addResults(await module.run(messages), messages, output);
    } catch (error) {
      // Do not count the failure against a newer version.
      if (module.version === version) this.#countFailure(version, begin);
      const half = messages.length >> 1;
      if (half > 0 && !this.#isDisabled) {
        await this.#runPart(module, messages.slice(0, half), output);
        await this.#runPart(module, messages.slice(half), output);
        return;
      }
      for (const message of messages) output.failures.push({ message, reason: errorDetail(error) });
    }
  }

  /** Limits the time spent on failures. An endless loop would block the shared flow thread for seconds per batch. */
  #countFailure(version: string, begin: number): void {
    const now = this.#options.clock.now();
    if (now - this.#failingSince > minute) [this.#failingSince, this.#failingMilliseconds] = [now, 0];
    this.#failingMilliseconds += now - begin;
    if (this.#failingMilliseconds < failingMillisecondsMax) return;
    this.#failingMilliseconds = 0;
    this.#disabledUntil = now + minute;
    this.#disabledVersion = version;
  }

  #keepFailure([message]: readonly StepMessage[], error: unknown): void {
    if (message === undefined) return;
    const shadow = `failed: ${errorDetail(error)}`;
    const { topic, payload } = shownOf(message);
    this.#comparison.keep({ topic, payload, live: "", shadow });
  }

  #compare(live: LiveRun, shadow: LiveRun): void {
    const placeOf = ({ source }: StepMessage): number => source.place;
    const [ofLive, ofShadow] = [Map.groupBy(live.results, placeOf), Map.groupBy(shadow.results, placeOf)];
    const seen = new Set<number>();
    for (const message of live.messages) {
      const { place } = message.source;
      if (seen.has(place)) continue;
      seen.add(place);
      const [one, other] = [ofLive.get(place) ?? [], ofShadow.get(place) ?? []];
      const [problem, otherProblem] = [live.problems.get(place), shadow.problems.get(place)];
      if (problem === otherProblem && (problem !== undefined || areEqual(one, other))) {
        this.#comparison.count("equal");
        continue;
      }
      this.#comparison.count(otherProblem === undefined ? "different" : "failed");
      const texts = { live: textOf(one, problem), shadow: textOf(other, otherProblem) };
      this.#comparison.keep({ ...shownOf(message), ...texts });
    }
  }
}

function areEqual(some: readonly StepMessage[], others: readonly StepMessage[]): boolean {
  return some.length === others.length && some.every((one, index) => isEqual(one, others[index] ?? one));
}

function isEqual({ publication: one }: StepMessage, { publication: other }: StepMessage): boolean {
  return (
    one === other ||
    (one.topic.name === other.topic.name &&
      one.qos === other.qos &&
      one.retain === other.retain &&
      one.payload.equals(other.payload) &&
      propertyBytesOf(one).equals(propertyBytesOf(other)))
  );
}

function propertyBytesOf({ bytes, propertiesStart, propertiesEnd }: StepMessage["publication"]): Buffer {
  return bytes.subarray(propertiesStart, propertiesEnd);
}

/** The input message, as a difference shows it. */
export function shownOf({ publication: { topic, payload } }: StepMessage): {
  readonly topic: string;
  readonly payload: string;
} {
  return { topic: localName(topic.name), payload: shownPayload(payload) };
}

/** One line per message. */
function textOf(messages: readonly StepMessage[], problem: string | undefined): string {
  if (problem !== undefined) return `failed: ${problem}`;
  if (messages.length === 0) return "filtered out";
  return messages.slice(0, 10).map(lineOf).join("\n");
}

function lineOf({ publication }: StepMessage): string {
  const { topic, payload, qos, retain } = publication;
  const all = propertiesOf(publication);
  const properties = JSON.stringify(all) === "{}" ? undefined : all;
  return resultLine({ topic: localName(topic.name), payload, qos, retain, properties });
}
