import { type Outcome, PendingCalls } from "../../../foundation/async/mod.ts";
import { type Fault, FaultLogger, within } from "../../../foundation/base/mod.ts";
import type { BirthRecord } from "../../rules/mod.ts";
import { sourceBridgeOf } from "../bridge/mqtt-settings.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { StepStates } from "../steps/step-compiler.ts";
import type { TriedMessage } from "../steps/flow-trial.ts";
import type { HeldRequest } from "../worker/held-rows.ts";
import type { FromFlowThread, ToFlowThread } from "../worker/thread-message.ts";
import { type ThreadCrash, WriterThread } from "../worker/writer-thread.ts";
import type { SilenceRequest } from "../windows/silence-step.ts";
import type { Bridges } from "./bridges.ts";
import { CrashSuspects } from "./crash-suspects.ts";
import type { FlowTable } from "./flow-table.ts";
import { deadLetterClientIdsOf } from "./dead-letters.ts";
import { Flow } from "./flow.ts";
import type { FlowTap } from "./flow-tap.ts";
import type { FlowsDependencies } from "./flows-dependencies.ts";
import type { InactiveQueues } from "./inactive-queues.ts";
import { FlowSource } from "./flow-source.ts";
import { publishOutput } from "./publish-output.ts";
import { birthsClientIdOf } from "./stored-births.ts";
import { StoredPauses } from "./stored-pauses.ts";
import { windowsClientIdOf } from "./stored-windows.ts";

/** Dependencies of a {@link FlowLifecycle}. */
export interface FlowLifecycleDependencies extends FlowsDependencies {
  readonly flows: FlowTable;
  readonly inactive: InactiveQueues;
  readonly bridges: Bridges;
  readonly tap: () => FlowTap | null;
  /** Called when flows have closed or restarted in the background. */
  readonly onChanged: () => void;
}

/** How long a shutdown waits for in-flight writes. */
const shutdownMilliseconds = 2000;

/** Opens and closes flows on the flow thread, passes the thread's results to them, and restarts them after a crash. */
export class FlowLifecycle {
  readonly pauses: StoredPauses;
  readonly #dependencies: FlowLifecycleDependencies;
  readonly #flows: FlowTable;
  readonly #inactive: InactiveQueues;
  readonly #bridges: Bridges;
  readonly #tests = new PendingCalls<Outcome>();
  readonly #trials = new PendingCalls<readonly TriedMessage[]>();
  readonly #suspects: CrashSuspects;
  readonly #thread: WriterThread;
  /** The batches of sources that are being stored. */
  readonly #storing = new Set<Promise<void>>();
  #last = 0;
  #stopping = false;

  constructor(dependencies: FlowLifecycleDependencies) {
    const { clock, logger } = dependencies;
    this.#dependencies = dependencies;
    this.pauses = new StoredPauses(dependencies);
    this.#flows = dependencies.flows;
    this.#inactive = dependencies.inactive;
    this.#bridges = dependencies.bridges;
    this.#suspects = new CrashSuspects(dependencies.crashFile ?? null, logger);
    this.#thread = new WriterThread({
      clock,
      logger,
      openMarkFile: () => this.#suspects.open(),
      onMessage: (message, reply) => this.#receive(message, reply),
      onCrash: (crash) => this.#onCrash(crash),
    });
  }

  post(message: ToFlowThread): void {
    this.#thread.post(message);
  }

  /** Has the thread test a connection, check a model or reload a module. */
  test(requestOf: (test: number) => ToFlowThread): Promise<Outcome> {
    return this.#tests.call((test) => this.post(requestOf(test)));
  }

  /** Has the thread dry-run a definition. */
  try(trial: Omit<Extract<ToFlowThread, { kind: "try" }>, "kind" | "test">): Promise<readonly TriedMessage[]> {
    return this.#trials.call((test) => this.post({ kind: "try", test, ...trial }));
  }

  /** Starts a flow, or restarts it if its definition has changed. */
  open(definition: FlowDefinition): void {
    const { name } = definition;
    const text = JSON.stringify(definition);
    if (this.#flows.running(name)?.text === text) return;
    this.close(name);
    if (this.isClosing(name)) this.#flows.setNext(name, definition);
    else this.#begin(definition);
  }

  /** @param states module state handed over by the previous version of the flow */
  #begin(definition: FlowDefinition, states: StepStates = {}): void {
    const { name } = definition;
    if (this.#stopping) return;
    if (this.#inactive.isMoving(name) || this.#flows.get(name).isLocked) {
      this.#flows.setNext(name, definition);
      return;
    }
    this.#inactive.release(name);
    this.#flows.update(name, { suspended: null });
    const number = ++this.#last;
    const record = this.#bridges.recordOf(definition);
    this.#thread.post({
      kind: "open",
      flow: number,
      definition,
      directory: this.#dependencies.directory ?? ".",
      states,
      ...record,
    });
    const { openClient, wallTimeOf, streams, tap, clock, logger } = this.#dependencies;
    const services = { openClient, wallTimeOf, streams, clock, logger, suspects: this.#suspects };
    const send = (bytes: Uint8Array<ArrayBuffer>): void => {
      this.#thread.post({ kind: "batch", flow: number, bytes }, [bytes.buffer]);
    };
    const tryNow = (): void => this.#thread.post({ kind: "tryNow", flow: number });
    const skip = (request: number): void => this.#thread.post({ kind: "skip", flow: number, request });
    const sendHeld = (request: HeldRequest): void => this.#thread.post({ kind: "held", flow: number, request });
    const control = (kind: "pause" | "resume"): void => this.#thread.post({ kind, flow: number });
    const stored = {
      retained: this.#dependencies.storage,
      hasEvictions: this.#dependencies.sessions.has(deadLetterClientIdsOf(name)[1]),
      hasWindows: this.#dependencies.sessions.has(windowsClientIdOf(name)),
      sendWindows: (records: readonly string[]) => this.#thread.post({ kind: "windows", flow: number, records }),
      askSilence: (call: number | null, request: SilenceRequest) =>
        this.#thread.post({ kind: "silence", flow: number, call, request }),
      closeWindows: (time: number) => this.#thread.post({ kind: "closeWindows", flow: number, time }),
      hasBirths: this.#dependencies.sessions.has(birthsClientIdOf(name)),
      sendBirths: (records: readonly BirthRecord[]) => this.#thread.post({ kind: "births", flow: number, records }),
    };
    const { source: own } = definition;
    const source =
      own === null || sourceBridgeOf(definition) !== null
        ? null
        : new FlowSource({ ...definition, source: own }, { ...this.#dependencies, control });
    const flow = new Flow(definition, { ...stored, ...services, source, send, sendHeld, tryNow, skip, tap });
    const open = { number, flow, text: JSON.stringify(definition), shadows: new Map() };
    this.#flows.update(name, { phase: { kind: "running", open } });
    const pauseReason = this.pauses.read(definition);
    if (pauseReason === null) flow.resume();
    else if (pauseReason !== undefined) flow.pause(pauseReason);
    const crashReason = this.#suspects.takePauseReason(name);
    if (crashReason !== null) flow.pause(crashReason);
    this.storePause(flow);
    flow.begin();
    const connection = sourceBridgeOf(definition)?.name ?? flow.read().connection;
    logger.info("flow started", { flow: name, ...(connection === "" ? {} : { connection }) });
  }

  close(name: string): void {
    const open = this.#flows.running(name);
    if (open === undefined) return this.#flows.setNext(name, null);
    const { number, flow } = open;
    this.#flows.update(name, { phase: { kind: "closing", open, next: null } });
    this.storePause(flow);
    flow.finish(() => this.#thread.post({ kind: "close", flow: number }));
  }

  isClosing(name: string): boolean {
    return this.#flows.get(name).phase.kind === "closing";
  }

  /** Starts the flow that waits for its previous version to close, or for a move. */
  beginNext(name: string, states: StepStates = this.#flows.get(name).suspended ?? {}): void {
    const { phase } = this.#flows.get(name);
    if (phase.kind === "waiting") this.#begin(phase.next, states);
    // If the flow was deleted, its queue is orphaned now that its client is closed.
    this.#dependencies.onChanged();
  }

  /** Closes a flow, which continues with its state when its queue is free again. */
  suspend({ definition }: Flow): void {
    this.#flows.update(definition.name, { suspended: {} });
    this.close(definition.name);
    this.#flows.setNext(definition.name, definition);
  }

  storePause(flow: Flow | undefined): void {
    if (flow !== undefined && !this.#stopping) this.pauses.write(flow.definition, flow.storedPause);
  }

  /** Lets the flows finish their writes, and ends the bridges and the thread. */
  async stop(): Promise<void> {
    for (const { flow } of this.#flows.all("running")) this.storePause(flow);
    this.#stopping = true;
    const flows = this.#flows.all("running").map(({ flow }) => flow);
    await Promise.all(flows.map((flow) => new Promise<void>((end) => flow.finish(end, shutdownMilliseconds))));
    for (const { flow } of this.#flows.all("closing")) flow.close();
    this.#flows.stopAll();
    // A source acknowledges its stored messages before the thread ends. A failing store does not complete its commits.
    await Promise.all([this.#bridges.stop(), within(this.#dependencies.clock, 1000, Promise.all(this.#storing))]);
    await this.#thread.stop();
    this.#suspects.close();
    this.#endTests();
  }

  /** Restarts all flows immediately. Unacknowledged messages are redelivered to the next thread. */
  #onCrash({ flow: number, problem, wasBlocked, mark }: ThreadCrash): void {
    const { logger } = this.#dependencies;
    this.#endTests();
    if (this.#stopping) return;
    const crashed = this.#flows.byNumber("running", number)?.flow;
    const culprit = crashed?.definition.name;
    // A shadow module must not cause dead letters. Another attempt at a blocking message would stall all flows again.
    const hasShadow = crashed?.definition.steps.some(({ shadow }) => shadow !== undefined) === true;
    const isPoison = !hasShadow && this.#suspects.onCrash(mark);
    const isRetried = crashed !== undefined && mark?.flow === culprit && !hasShadow && (isPoison || !wasBlocked);
    if (culprit !== undefined && !isRetried) {
      crashed?.pause(problem);
      logger.error("flow module crashed the worker thread; flow paused, other flows restarted", {
        flow: culprit,
        problem,
      });
    }
    // Otherwise two flows with endless modules would unpause each other in turns.
    for (const { flow } of this.#flows.all("running")) this.storePause(flow);
    const { definitions } = this.#flows;
    for (const { flow } of [...this.#flows.all("running"), ...this.#flows.all("closing")]) {
      flow.close();
      this.#reportFaults(flow, []);
    }
    this.#flows.stopAll();
    for (const definition of definitions) this.#begin(definition);
    this.#bridges.reset();
    this.#dependencies.onChanged();
  }

  /** Settles requests to a thread that has exited. Shutdown waits for pending HTTP requests. */
  #endTests(): void {
    this.#tests.resolveAll({ ok: false, error: "the flow thread has exited" });
    this.#trials.resolveAll([]);
  }

  #receive(message: FromFlowThread, reply: (message: ToFlowThread) => void): void {
    if (message.kind === "publish") {
      const { flow, batch, bytes } = message;
      const onAccepted = (): void => reply({ kind: "accepted", batch });
      void publishOutput({ ...this.#dependencies, flows: this.#flows }, flow, bytes, onAccepted).then((result) =>
        reply({ kind: "published", batch, ...result }),
      );
      return;
    }
    if (message.kind === "bridge") {
      this.#bridges.receive(message, reply);
      return;
    }
    if (message.kind === "tested") {
      this.#tests.resolve(message.test, message.outcome);
      return;
    }
    if (message.kind === "tried") {
      this.#trials.resolve(message.test, message.results);
      return;
    }
    if (message.kind === "closed") {
      this.#onClosed(message.flow, message.states);
      return;
    }
    if (message.kind === "log") {
      this.#dependencies.logger[message.level](message.message, message.fields);
      return;
    }
    const open = this.#flows.byNumber("running", message.flow);
    if (message.kind === "shadow") {
      open?.shadows.set(message.step, message.reading);
      return;
    }
    // A closing flow may still receive results.
    const flow = open?.flow ?? this.#flows.byNumber("closing", message.flow)?.flow;
    if (message.kind === "store") {
      const storing = flow?.source?.store(message) ?? Promise.resolve(0);
      const replying = storing.then((taken) => {
        this.#storing.delete(replying);
        reply({ kind: "published", batch: message.batch, taken });
      });
      this.#storing.add(replying);
      return;
    }
    if (flow === undefined) return;
    if (message.kind === "done") flow.done(message.result);
    else if (message.kind === "faults") this.#reportFaults(flow, message.faults);
    else if (message.kind === "update") flow.onUpdate(message.update);
    else if (message.kind === "record") this.#bridges.saveRecordOf(flow.definition, message.record);
    else if (message.kind === "sourceUpdate") flow.source?.onUpdate(message.update);
    else if (message.kind === "lost") flow.source?.onLost(message.messages, message.reason);
    else if (message.kind === "held") flow.held.done(message.result);
    else if (message.kind === "silence") flow.silence?.settle(message.call, message.reply);
    else flow.skips.settle(message.request, message.outcome);
  }

  #reportFaults(flow: Flow, faults: readonly Fault[]): void {
    const named = faults.map(({ kind, subject }) => {
      const place = `flow ${flow.definition.name}`;
      // The subject of a plugin's problem begins with the plugin's name.
      return { kind, subject: kind === "pluginProblem" ? `${subject} (${place})` : `${place}: ${subject}` };
    });
    FaultLogger.report(this.#dependencies.logger, flow, named);
  }

  #onClosed(number: number, states: StepStates): void {
    const closed = this.#flows.byNumber("closing", number)?.flow;
    if (closed === undefined) return;
    this.#reportFaults(closed, []);
    const { name } = closed.definition;
    const next = this.#flows.next(name);
    this.#flows.update(name, { phase: next === null ? { kind: "stopped" } : { kind: "waiting", next } });
    if (this.#flows.get(name).suspended !== null) this.#flows.update(name, { suspended: states });
    this.beginNext(name, states);
  }
}
