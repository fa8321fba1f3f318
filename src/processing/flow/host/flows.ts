import { resolve } from "node:path";
import {
  type Clock,
  type Fault,
  FaultLogger,
  type Logger,
  pause,
  pollFiles,
  systemReason,
  type Timer,
  AkasaError,
} from "../../../foundation/base/mod.ts";
import { type Outcome, PendingCalls } from "../../../foundation/async/mod.ts";
import type { LocalClient, LocalClientOptions, LocalSession } from "../../../mqtt/session/mod.ts";
import type { BirthRecord, ShadowStats } from "../../rules/mod.ts";
import type { Streams } from "../../../mqtt/streams/mod.ts";
import { BatchWriter } from "../batch.ts";
import { sourceBridgeOf } from "../bridge/mqtt-settings.ts";
import { hasQueue } from "../definition/has-queue.ts";
import type { BridgeStorage } from "./bridge-storage.ts";
import { Bridges } from "./bridges.ts";
import { changeFlow, type FlowChange } from "./change-flow.ts";
import { CrashSuspects } from "./crash-suspects.ts";
import { FlowTable } from "./flow-table.ts";
import { Flow, type FlowStatus, type FlowTap } from "./flow.ts";
import type { ConnectionDefinition, FlowDefinition } from "../definition/flow-definition.ts";
import { type FlowFolder, folderSignature, pathOfFlow, readFlowFolder } from "../definition/flow-files.ts";
import { decodesSparkplug, deletedTenantMarker } from "../steps/decode-step.ts";
import type { StepStates } from "../steps/flow-steps.ts";
import { type FlowTrialMessage, publicationOf, type TriedMessage } from "../steps/flow-trial.ts";
import { IncomingFlow, later, type SentMessage, type SentReport } from "./incoming-flow.ts";
import { appendRecord, birthsClientIdOf } from "./stored-births.ts";
import type { DeadLetters } from "./dead-letters.ts";
import { InactiveQueues, type QueueCounts, type QueueOwner } from "./inactive-queues.ts";
import { type OutputDependencies, publishOutput } from "./publish-output.ts";
import { readDraft } from "./read-draft.ts";
import type { HeldRequest } from "../worker/held-rows.ts";
import type { FromFlowThread, ToFlowThread } from "../worker/thread-message.ts";
import type { FlowShare } from "../placement/flow-share.ts";
import { movingStatus } from "../placement/moving-status.ts";
import { type ThreadCrash, WriterThread } from "../worker/writer-thread.ts";

/** Dependencies of {@link Flows}. */
export interface FlowsDependencies {
  /** The flows directory. Null: there are no flows, and queues of earlier flows receive no more messages. */
  readonly directory: string | null;
  readonly openClient: (options: LocalClientOptions) => LocalClient;
  /**
   * Publishes messages in order until the broker refuses one temporarily. Resolves with the number handled, once they
   * are stored at their durability levels. That number includes permanently rejected messages, which are reported to
   * `onImpossible`. Full queues exceed their limits for messages for which `mustTake` returns true. The messages
   * wait for full cluster links while `mayWait` returns true.
   */
  readonly publish: OutputDependencies["publish"];
  /** Sessions of in-process clients. */
  readonly sessions: ReadonlyMap<string, LocalSession>;
  /** Absent: bridges can only send. */
  readonly storage?: BridgeStorage;
  /** Loads the streams. Absent, or resolves with null: the broker has no store. */
  readonly streams?: () => Promise<Streams | null>;
  /** Returns true if only a failed cluster node may have the flow's file. Default: never. */
  readonly mayLackFile?: (flow: string) => boolean;
  /** The file that records crashes of the flow thread. Absent: no message survives the process. */
  readonly crashFile?: string | undefined;
  /** Absent: this shard runs all flows. */
  readonly share?: FlowShare;
  /** Converts a monotonic timestamp to milliseconds since 1970. The result is stable for a stored message. */
  readonly wallTimeOf: (timestamp: number) => number;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The status of a connection file. */
export interface ConnectionStatus {
  readonly name: string;
  /** The connection type; empty if the file is invalid. */
  readonly system: string;
  /** The error in the file; empty if it is valid. */
  readonly problem: string;
}

/** The statistics of a flow's shadow module. */
export interface FlowShadow extends ShadowStats {
  /** Zero-based index of the step. */
  readonly step: number;
}

/** The result of a dry run of an edited flow file. */
export interface FlowDraft {
  /** The validation error, with file and line; empty if the draft is valid. */
  readonly problem: string;
  /** Results for the flow's latest messages. */
  readonly tried: readonly TriedMessage[];
}

/** The status of a flow, including its shadow modules. */
export interface FlowReport extends FlowStatus {
  readonly shadows: readonly FlowShadow[];
}

/** The result of moving or deleting an orphaned queue. The counts describe the orphaned queue. */
export type QueueChange =
  | (QueueCounts & {
      readonly ok: true;
      /** False if a move continues in the background. */
      readonly isComplete: boolean;
    })
  | { readonly ok: false; readonly error: string };

/** How long a request waits for its move to complete. */
const moveWaitMilliseconds = 3000;

/** How long a start or reload waits for flows to load their modules, or to find their positions in streams. */
const waitMilliseconds = 5000;

/**
 * Runs the flows of a directory. The files are the single source of truth, and changes apply within a second. All flows
 * share one worker thread, so that sinks and their libraries never block clients.
 */
export class Flows {
  /** Null while no trace is running. */
  tap: FlowTap | null = null;
  readonly #dependencies: FlowsDependencies;
  readonly #flows = new FlowTable();
  readonly #directory: string | null;
  /** The directory as it was last read. */
  #folder: FlowFolder = { flows: [], problems: new Map(), connections: new Map() };
  #problems: ReadonlyMap<string, string> = new Map();
  #connections: FlowFolder["connections"] = new Map();
  /** Pending connection tests, by request number. */
  readonly #tests = new PendingCalls<Outcome>();
  /** Pending dry runs, by request number. */
  readonly #trials = new PendingCalls<readonly TriedMessage[]>();
  /** Null forces the files to be read on the next poll. */
  #signature: string | null = null;
  /** The last error from reading the directory; empty after a success. */
  #unreadable = "";
  readonly #suspects: CrashSuspects;
  readonly #thread: WriterThread;
  readonly #timer: Timer | null = null;
  #last = 0;
  readonly #inactive: InactiveQueues;
  readonly #bridges: Bridges;
  #stopping = false;

  constructor(dependencies: FlowsDependencies) {
    this.#dependencies = dependencies;
    const { directory, clock, logger } = dependencies;
    this.#suspects = new CrashSuspects(dependencies.crashFile ?? null, logger);
    this.#thread = new WriterThread({
      clock,
      logger,
      openMarkFile: () => this.#suspects.open(),
      onMessage: (message, reply) => this.#receive(message, reply),
      onCrash: (crash) => this.#onCrash(crash),
    });
    this.#directory = directory === null ? null : resolve(directory);
    this.#bridges = new Bridges({
      ...dependencies,
      directory: this.#directory,
      post: (message) => this.#thread.post(message),
    });
    this.#inactive = new InactiveQueues({
      ...dependencies,
      ownerOf: (name) => this.#ownerOf(name),
      onMoved: ({ from, to }) => {
        for (const name of [from, to]) this.#beginNext(name);
      },
    });
    this.#inactive.resumeMoves();
    if (directory === null) this.reselect();
    else {
      this.reload();
      this.#timer = pollFiles(this.#dependencies.clock, () => this.#poll());
    }
  }

  /** The status of all flows, including those that are invalid or orphaned. */
  read(): readonly FlowStatus[] {
    const statuses = new Map(
      this.#flows
        .all("running")
        .map(({ flow }) => [flow.definition.name, this.#bridges.describe(flow.definition, flow.read())]),
    );
    for (const inactive of this.#inactive.read(this.#problems.keys())) {
      const { name, queuedMessages, queuedBytes, deadLetters, orphanedMessages = 0 } = inactive;
      const running = statuses.get(name);
      // A flow that now has a source may have left a queue behind.
      const left = { queuedMessages, queuedBytes, deadLetters, orphanedMessages };
      statuses.set(name, running === undefined ? inactive : { ...running, ...left });
    }
    const unreadable = this.#unreadable === "" ? undefined : `cannot read the flows directory: ${this.#unreadable}`;
    const node = this.#dependencies.share?.node ?? "";
    return Array.from(statuses.values(), (found) => {
      const status = node === "" ? found : { ...found, node };
      const fileError = unreadable ?? this.#problems.get(status.name);
      return fileError === undefined ? status : { ...status, fileError };
    });
  }

  /** The status of all flows, including their shadow modules. The report of another node replaces a placeholder. */
  report(): readonly FlowReport[] {
    const placeholders = this.#dependencies.share?.away.map(movingStatus) ?? [];
    return [...placeholders, ...this.read()].map((status) => ({
      ...status,
      shadows: Array.from(this.#flows.running(status.name)?.shadows ?? [], ([step, stats]) => ({ step, ...stats })),
    }));
  }

  /** The dead letters of a running, invalid or orphaned flow; null if there is no such flow. */
  deadLettersOf(name: string): DeadLetters | null {
    return this.get(name)?.deadLetters ?? this.#inactive.deadLettersOf(name);
  }

  /** Moves an orphaned queue and its dead letters to a running flow. Returns null if `from` is unknown. */
  async moveQueue(from: string, to: string): Promise<QueueChange | null> {
    const { share } = this.#dependencies;
    if (share === undefined) return this.#moveQueue(from, to);
    const checked = await this.#checkOrphanWhenSettled(from);
    if (checked?.ok !== true) return checked;
    const moved = await share.withFlow(to, () => this.#moveQueue(from, to));
    return moved ?? { ok: false, error: `${to} is moving between nodes; try again` };
  }

  async #moveQueue(from: string, to: string): Promise<QueueChange | null> {
    const checked = this.#checkOrphan(from);
    if (checked?.ok !== true) return checked;
    const target = this.get(to);
    if (target === null) {
      const error = this.#inactive.isMoving(to)
        ? `another queue is being moved to or from ${to}; try again when that move is complete`
        : `no running flow named ${to} has a queue; the target needs a valid file with \`from\``;
      return { ok: false, error };
    }
    // The target's births are newer than the moved messages, so it would give their aliases the wrong names.
    if (decodesSparkplug(target.definition.steps)) {
      const error = `${to} decodes Sparkplug B and lacks the births of ${from}; restore ${from}.yaml to write its queue`;
      return { ok: false, error };
    }
    this.#suspend(target);
    const { started, done } = this.#inactive.move({ from, to });
    await started;
    const timeout = Promise.withResolvers<boolean>();
    const timer = this.#dependencies.clock.after(moveWaitMilliseconds, () => timeout.resolve(false));
    const isComplete = await Promise.race([done, timeout.promise]);
    timer.cancel();
    return { ...checked, isComplete };
  }

  /** Closes a flow, runs `work` on its queues, and reopens the flow. Returns null if the queues stay in use. */
  async whileClosed<Result>(name: string, work: () => Promise<Result>): Promise<Result | null> {
    if (this.#flows.get(name).isLocked || this.#inactive.isMoving(name)) return null;
    const flow = this.get(name);
    this.#flows.update(name, { isLocked: true });
    try {
      if (flow !== null) this.#suspend(flow);
      while (this.#isClosing(name) && !this.#stopping) await pause(this.#dependencies.clock, 10);
      this.#inactive.release(name);
      return this.#stopping ? null : await work();
    } finally {
      this.#flows.update(name, { isLocked: false });
      this.#beginNext(name);
    }
  }

  /** Closes a flow, which continues with its state when its queue is free again. */
  #suspend({ definition, pauseReason }: Flow): void {
    this.#flows.update(definition.name, { suspended: { text: JSON.stringify(definition), states: {}, pauseReason } });
    this.#close(definition.name);
    this.#flows.setNext(definition.name, definition);
  }

  /** Removes the Sparkplug births and the samples of a deleted tenant. */
  forgetTenant(tenant: string): void {
    const { sessions, clock } = this.#dependencies;
    for (const [clientId, queue] of sessions) {
      const name = clientId.replace("$flow/", "");
      this.get(name)?.forgetSamples();
      if (!sessions.has(birthsClientIdOf(name)) || this.#ownerOf(name).kind === "none") continue;
      appendRecord(queue, deletedTenantMarker(tenant), clock.now());
    }
  }

  /** Deletes an orphaned queue and its dead letters. Returns null if the name is unknown. */
  async deleteQueue(name: string): Promise<QueueChange | null> {
    const checked = this.isShared ? await this.#checkOrphanWhenSettled(name) : this.#checkOrphan(name);
    if (checked?.ok === true) await this.#inactive.delete(name);
    return checked;
  }

  /** Publishes a message received over HTTP. Returns null if there is no such flow with an HTTP source. */
  send(name: string, message: SentMessage): Promise<SentReport> | null {
    const flow = this.#flows.running(name)?.flow;
    if (flow !== undefined) return flow instanceof IncomingFlow && flow.takesMessages ? flow.send(message) : null;
    // The flow is restarting. Ask the sender to retry, because many senders drop a message after a 404.
    return this.#flows.next(name)?.source?.connection === null ? Promise.resolve(later) : null;
  }

  /** The running flow with this name, or null if there is none or it has no queue. */
  get(name: string): Flow | null {
    const flow = this.#flows.running(name)?.flow;
    return flow instanceof Flow ? flow : null;
  }

  /** Pauses or resumes a running flow. Returns false if there is no such flow. */
  control(name: string, action: "pause" | "resume"): boolean {
    const flow = this.#flows.running(name)?.flow;
    flow?.[action]();
    this.#storePause(flow);
    if (flow !== undefined && action === "resume") this.#bridges.tryNow(flow.definition);
    const { suspended } = this.#flows.get(name);
    if (suspended !== null) suspended.pauseReason = action === "pause" ? "" : null;
    return flow !== undefined || suspended !== null;
  }

  #storePause(flow: Flow | IncomingFlow | undefined): void {
    if (flow !== undefined && !this.#stopping)
      this.#dependencies.share?.pauses.write(flow.definition, flow.pauseReason);
  }

  /** The names of the flows that are running, closing or about to restart on this shard. */
  get active(): readonly string[] {
    const closing = this.#flows.all("closing").map(({ flow }) => flow.definition);
    return [...this.#flows.definitions, ...closing].map(({ name }) => name);
  }

  /** True while a flow waits for its previous version to close, or for a move into its queue. */
  isRestarting(name: string): boolean {
    return this.#flows.next(name) !== null;
  }

  /** True if flows are spread over the nodes of a cluster. */
  get isShared(): boolean {
    return this.#dependencies.share !== undefined;
  }

  /** Resolves when no flow is moving between nodes, or after a timeout. */
  async settled(): Promise<void> {
    await this.#dependencies.share?.settled();
  }

  /** Errors of invalid flow files, by flow name. */
  get problems(): ReadonlyMap<string, string> {
    return this.#problems;
  }

  /**
   * Replaces one of a flow's files. Returns false if there is no such flow.
   * @throws AkasaError if that fails, in which case nothing has changed
   */
  async change(name: string, change: FlowChange): Promise<boolean> {
    const definition = this.#flows.definitionOf(name);
    if (this.#directory === null || (definition === null && !this.#problems.has(name))) return false;
    await changeFlow({ directory: this.#directory, name, definition }, change);
    this.reload();
    const number = this.#flows.running(name)?.number;
    if (change.step !== null && number !== undefined) this.#thread.post({ kind: "reload", flow: number });
    return true;
  }

  /** Loads the flows and modules that have changed, without waiting for the next poll. */
  async loadChanges(): Promise<void> {
    if (this.#directory === null || this.#stopping) return;
    this.#checkFiles();
    for (const { number } of this.#flows.all("running")) this.#thread.post({ kind: "reload", flow: number });
    await this.#dependencies.share?.distributed();
    await this.streamsOpened();
  }

  /** Reloads the modules that have changed, and returns the errors of those that keep their previous version. */
  async reloadModules(): Promise<string[]> {
    const reloads = Array.from(this.#stopping ? [] : this.#flows.all("running"), ({ number: flow }) =>
      this.#tests.call((test) => this.#thread.post({ kind: "reload", flow, test })),
    );
    const outcomes = await this.#awaitBriefly(reloads);
    return outcomes?.flatMap((each) => (each.ok ? [] : [each.error])) ?? ["a flow module is still loading"];
  }

  /** Resolves when the flows have their positions in their streams, or after a timeout if the store is failing. */
  async streamsOpened(): Promise<void> {
    const opening = this.#flows.definitions.flatMap(({ name }) => this.get(name)?.streamsOpened ?? []);
    if (opening.length > 0) await this.#awaitBriefly(opening);
  }

  /** Returns null after a timeout. */
  #awaitBriefly<Result>(pending: readonly Promise<Result>[]): Promise<Result[] | null> {
    const timeout = Promise.withResolvers<null>();
    const timer = this.#dependencies.clock.after(waitMilliseconds, () => timeout.resolve(null));
    return Promise.race([Promise.all(pending), timeout.promise]).finally(() => timer.cancel());
  }

  /** Path of a flow's file; null if there is no such flow. */
  pathOf(name: string): string | null {
    const hasFile = this.#flows.definitionOf(name) !== null || this.#problems.has(name);
    return this.#directory === null || !hasFile ? null : pathOfFlow(this.#directory, name);
  }

  /** Validates a draft of a flow file and runs it on the latest messages. Returns null if there is no such flow. */
  async try(name: string, text: string): Promise<FlowDraft | null> {
    const flow = this.#flows.running(name)?.flow;
    const directory = this.#directory;
    const current = this.#flows.definitionOf(name);
    if ((current === null && !this.#problems.has(name)) || directory === null) return null;
    // Start sampling even if the draft is invalid, so that messages are available once it is fixed.
    const messages = flow instanceof Flow ? flow.takeRecent() : null;
    let definition: FlowDefinition;
    try {
      definition = readDraft({ directory, name, definition: current }, text);
    } catch (error) {
      if (error instanceof AkasaError) return { problem: error.message, tried: [] };
      throw error;
    }
    // Messages from a source are not sampled, so the draft is only validated.
    if (messages === null) return { problem: "", tried: [] };
    const tried = await this.#trials.call((test) =>
      this.#thread.post({ kind: "try", test, definition, directory, messages }),
    );
    return { problem: "", tried };
  }

  /** Dry-runs a validated definition, which need not have a file. Returns null on a shard that does not coordinate. */
  preview(definition: FlowDefinition, samples: readonly FlowTrialMessage[]): Promise<readonly TriedMessage[]> | null {
    const directory = this.#directory;
    if (directory === null || this.#stopping || this.#dependencies.share?.isCoordinator === false) return null;
    const batch = new BatchWriter();
    for (const [index, sample] of samples.entries()) batch.add(publicationOf(sample), index + 1, sample.at);
    const messages = batch.take();
    return this.#trials.call((test) => this.#thread.post({ kind: "try", test, definition, directory, messages }));
  }

  /** Tests a validated connection, which need not have a file. Returns null on a shard that does not coordinate. */
  testDraft(connection: ConnectionDefinition): Promise<Outcome> | null {
    const directory = this.#directory;
    if (directory === null || this.#stopping || this.#dependencies.share?.isCoordinator === false) return null;
    return this.#tests.call((test) => this.#thread.post({ kind: "test", test, connection, directory }));
  }

  /** The connections that flows can use. */
  readConnections(): readonly ConnectionStatus[] {
    if (this.#dependencies.share?.isCoordinator === false) return [];
    return Array.from(this.#connections, ([name, connection]) =>
      connection instanceof Error
        ? { name, system: "", problem: connection.message }
        : { name, system: connection.system, problem: "" },
    );
  }

  /** Connects and authenticates as a flow would. Returns null if the connection does not exist. */
  testConnection(name: string): Promise<Outcome> | Outcome | null {
    this.#checkFiles();
    if (this.#dependencies.share?.tests(name) === false) return null;
    const connection = this.#connections.get(name);
    if (connection === undefined || this.#directory === null) return null;
    if (connection instanceof Error) return { ok: false, error: connection.message };
    if (this.#stopping) return { ok: false, error: "the broker is shutting down" };
    const directory = this.#directory;
    return this.#tests.call((test) => this.#thread.post({ kind: "test", test, connection, directory }));
  }

  /** Checks the files for changes immediately, without waiting for the next poll. */
  reload(): void {
    if (this.#directory === null) return;
    const signature = folderSignature(this.#directory);
    if (signature === this.#signature || this.#stopping) return;
    this.#signature = signature;
    this.#folder = readFlowFolder(this.#directory);
    this.reselect();
  }

  /** Starts and stops flows to match this shard's share of the directory. */
  reselect(): void {
    if (this.#stopping) return;
    const { logger, share } = this.#dependencies;
    const { flows, problems, connections } = share?.select(this.#folder) ?? this.#folder;
    for (const [connection, error] of connections) {
      const before = this.#connections.get(connection);
      if (!(error instanceof Error) || (before instanceof Error && before.message === error.message)) continue;
      logger.error("invalid connection file", { connection, problem: error.message });
    }
    this.#connections = connections;
    for (const [flow, problem] of problems) {
      if (this.#problems.get(flow) === problem) continue;
      const stays = this.#flows.running(flow) ? "running the previous version" : "not running; messages stay queued";
      logger.error("invalid flow file", { flow, problem, stays });
    }
    this.#problems = problems;
    const names = new Set(flows.map(({ name }) => name));
    const removed = this.#flows.definitions
      .map(({ name }) => name)
      .filter((name) => !names.has(name) && !problems.has(name));
    for (const definition of flows) this.#open(definition);
    for (const name of removed) {
      if (share?.isElsewhere(name) === true) {
        // The next node would repeat a write that is cut off, so wait for the sink's timeout.
        this.#close(name, ((this.get(name)?.definition.timeout_seconds ?? 0) + 1) * 1000);
        continue;
      }
      // In the same turn in which a renamed flow subscribes, so that each message is in exactly one of the two queues.
      this.get(name)?.unsubscribe();
      this.#flows.update(name, { suspended: null });
      this.#close(name);
    }
    this.#updateInactive();
    this.#updateBridges();
  }

  /** Stops all flows. Unwritten messages stay queued for the next start. */
  async stop(): Promise<void> {
    for (const { flow } of this.#flows.all("running")) this.#storePause(flow);
    this.#stopping = true;
    this.#timer?.cancel();
    this.#inactive.stop();
    const flows = this.#flows.all("running").map(({ flow }) => flow);
    await Promise.all(flows.map((flow) => new Promise<void>((end) => flow.finish(end))));
    for (const { flow } of this.#flows.all("closing")) flow.close();
    this.#flows.stopAll();
    await this.#bridges.stop();
    await this.#thread.stop();
    this.#suspects.close();
    this.#endTests();
  }

  #open(definition: FlowDefinition): void {
    const { name } = definition;
    const text = JSON.stringify(definition);
    if (this.#flows.running(name)?.text === text) return;
    this.#close(name);
    if (this.#isClosing(name)) this.#flows.setNext(name, definition);
    else this.#begin(definition);
  }

  /** @param states module state handed over by the previous version of the flow */
  #begin(definition: FlowDefinition, states: StepStates = {}): void {
    const { name } = definition;
    if (this.#stopping) return;
    if (hasQueue(definition) && (this.#inactive.isMoving(name) || this.#flows.get(name).isLocked)) {
      this.#flows.setNext(name, definition);
      return;
    }
    if (hasQueue(definition)) this.#inactive.release(name);
    const { suspended } = this.#flows.get(name);
    this.#flows.update(name, { suspended: null });
    const number = ++this.#last;
    const record = this.#bridges.recordOf(definition);
    this.#thread.post({ kind: "open", flow: number, definition, directory: this.#directory ?? ".", states, ...record });
    const { openClient, wallTimeOf, streams, clock, logger } = this.#dependencies;
    const services = { openClient, wallTimeOf, streams, clock, logger, suspects: this.#suspects };
    const send = (bytes: Uint8Array<ArrayBuffer>): void => {
      this.#thread.post({ kind: "batch", flow: number, bytes }, [bytes.buffer]);
    };
    const isIncoming = !hasQueue(definition);
    const tryNow = (): void => this.#thread.post({ kind: "tryNow", flow: number });
    const skip = (request: number): void => this.#thread.post({ kind: "skip", flow: number, request });
    const sendHeld = (request: HeldRequest): void => this.#thread.post({ kind: "held", flow: number, request });
    const control = (kind: "pause" | "resume"): void => this.#thread.post({ kind, flow: number });
    const births = {
      retained: this.#dependencies.storage,
      hasBirths: this.#dependencies.sessions.has(birthsClientIdOf(name)),
      sendBirths: (records: readonly BirthRecord[]) => this.#thread.post({ kind: "births", flow: number, records }),
    };
    const flow = isIncoming
      ? new IncomingFlow(definition, { send, control, clock, logger })
      : new Flow(definition, { ...births, ...services, send, sendHeld, tryNow, skip, tap: () => this.tap });
    const open = { number, flow, text: JSON.stringify(definition), shadows: new Map() };
    this.#flows.update(name, { phase: { kind: "running", open } });
    const isSuspended = suspended?.text === JSON.stringify(definition);
    const pauseReason = isSuspended ? suspended.pauseReason : this.#dependencies.share?.pauses.read(definition);
    if (pauseReason === null) flow.resume();
    else if (pauseReason !== undefined) flow.pause(pauseReason);
    const crashReason = this.#suspects.takePauseReason(name, { hasQueue: !isIncoming });
    if (crashReason !== null) flow.pause(crashReason);
    this.#storePause(flow);
    flow.begin();
    const connection = sourceBridgeOf(definition)?.name ?? flow.read().connection;
    logger.info("flow started", { flow: name, ...(connection === "" ? {} : { connection }) });
  }

  #close(name: string, milliseconds?: number): void {
    const open = this.#flows.running(name);
    if (open === undefined) return this.#flows.setNext(name, null);
    const { number, flow } = open;
    this.#flows.update(name, { phase: { kind: "closing", open, next: null } });
    this.#storePause(flow);
    flow.finish(() => this.#thread.post({ kind: "close", flow: number }), milliseconds);
  }

  #isClosing(name: string): boolean {
    return this.#flows.get(name).phase.kind === "closing";
  }

  /** Starts the flow that waits for its previous version to close, or for a move. */
  #beginNext(name: string, states: StepStates = this.#flows.get(name).suspended?.states ?? {}): void {
    const { phase } = this.#flows.get(name);
    if (phase.kind === "waiting") this.#begin(phase.next, states);
    // If the flow was deleted or now has a source, its queue is orphaned now that its client is closed.
    this.#updateInactive();
    this.#updateBridges();
  }

  #ownerOf(name: string): QueueOwner {
    // A flow that is about to restart must keep receiving messages.
    const definition = this.#flows.definitionOf(name);
    if (definition !== null && hasQueue(definition)) return { kind: "active" };
    if (definition !== null) return { kind: "none", reason: "the flow now has a source and reads no queue" };
    if (this.#dependencies.share?.isElsewhere(name) === true) return { kind: "active" };
    const problem = this.#problems.get(name);
    if (problem !== undefined) return { kind: "invalid", problem };
    const reason = this.#directory === null ? "flows_dir is not set" : `${name}.yaml is not in the flows directory`;
    return { kind: "none", reason };
  }

  #updateBridges(): void {
    if (this.#stopping) return;
    this.#bridges.update({
      flows: this.#flows.definitions,
      closing: this.#flows.all("closing").map(({ flow }) => flow.definition),
      connections: this.#connections,
      problems: this.#problems,
    });
  }

  #updateInactive(): void {
    // During shutdown the flows are closed, but not deleted.
    if (!this.#stopping) this.#inactive.update();
  }

  /** In a cluster, a removed flow first has to return from its node. */
  async #checkOrphanWhenSettled(name: string): Promise<QueueChange | null> {
    if (this.#dependencies.share?.isCoordinator !== true) return null;
    this.#checkFiles();
    await this.settled();
    return this.#checkOrphan(name);
  }

  /** Returns the contents of an orphaned queue, why the queue must not be changed, or null if the name is unknown. */
  #checkOrphan(name: string): QueueChange | null {
    if (this.#stopping) return { ok: false, error: "the broker is shutting down" };
    // The operator may have just renamed the file.
    this.#checkFiles();
    if (this.#flows.get(name).isLocked) return { ok: false, error: "a tenant is being deleted; try again" };
    if (this.#inactive.isMoving(name)) return { ok: false, error: `the queue of ${name} is being moved` };
    const { kind } = this.#ownerOf(name);
    if (kind !== "none") return { ok: false, error: `${name} is not orphaned; remove or rename its file first` };
    if (!this.#inactive.has(name)) return null;
    if (this.#dependencies.sessions.get(`$flow/${name}`)?.online === true) {
      return { ok: false, error: `${name} is finishing its last write; try again in two seconds` };
    }
    return { ok: true, isComplete: true, ...this.#inactive.countsOf(name) };
  }

  /** Restarts all flows immediately. Unacknowledged messages are redelivered to the next thread. */
  #onCrash({ flow: number, problem, wasBlocked, mark }: ThreadCrash): void {
    const { logger } = this.#dependencies;
    this.#endTests();
    if (this.#stopping) return;
    const paused = this.#pausedFlows();
    const crashed = this.#flows.byNumber("running", number)?.flow;
    const culprit = crashed?.definition.name;
    // A shadow module must not cause dead letters. Another attempt at a blocking message would stall all flows again.
    const hasShadow = crashed?.definition.steps.some(({ shadow }) => shadow !== undefined) === true;
    const isPoison = !hasShadow && this.#suspects.onCrash(mark);
    const isRetried = crashed instanceof Flow && mark?.flow === culprit && !hasShadow && (isPoison || !wasBlocked);
    if (culprit !== undefined && !isRetried) {
      paused.set(culprit, problem);
      logger.error("flow module crashed the worker thread; flow paused, other flows restarted", {
        flow: culprit,
        problem,
      });
    }
    const running = this.#flows.all("running").map(({ flow }) => flow);
    const { definitions } = this.#flows;
    for (const { flow } of [...this.#flows.all("running"), ...this.#flows.all("closing")]) {
      flow.close();
      this.#reportFaults(flow, []);
    }
    this.#flows.stopAll();
    for (const definition of definitions) this.#begin(definition);
    for (const { definition } of running) {
      const flow = this.#flows.running(definition.name)?.flow;
      const reason = paused.get(definition.name);
      if (reason !== undefined) flow?.pause(reason);
      // An operator resumed the flow after its file was loaded.
      else if (definition.paused) flow?.resume();
    }
    this.#updateInactive();
    this.#bridges.reset();
    this.#updateBridges();
  }

  /** Settles requests to a thread that has exited. Shutdown waits for pending HTTP requests. */
  #endTests(): void {
    this.#tests.resolveAll({ ok: false, error: "the flow thread has exited" });
    this.#trials.resolveAll([]);
  }

  /** Pause reasons by flow name. Without them, two flows with endless modules would unpause each other in turns. */
  #pausedFlows(): Map<string, string> {
    const paused = new Map<string, string>();
    for (const { flow } of this.#flows.all("running"))
      if (flow.pauseReason !== null) paused.set(flow.definition.name, flow.pauseReason);
    return paused;
  }

  #receive(message: FromFlowThread, reply: (message: ToFlowThread) => void): void {
    if (message.kind === "publish") {
      void publishOutput({ ...this.#dependencies, flows: this.#flows }, message.flow, message.bytes).then((result) =>
        reply({ kind: "published", batch: message.batch, ...result }),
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
    if (message.kind === "done" && flow instanceof IncomingFlow)
      this.#suspects.onCompleted(flow.definition.name, Infinity);
    if (flow === undefined) return;
    if (message.kind === "done") flow.done(message.result);
    else if (message.kind === "faults") this.#reportFaults(flow, message.faults);
    else if (message.kind === "update") flow.onUpdate(message.update);
    else if (message.kind === "record") this.#bridges.saveRecordOf(flow.definition, message.record);
    else if (!(flow instanceof Flow)) return;
    else if (message.kind === "held") flow.held.done(message.result);
    else flow.skips.settle(message.request, message.outcome);
  }

  #reportFaults(flow: Flow | IncomingFlow, faults: readonly Fault[]): void {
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
    const { suspended } = this.#flows.get(name);
    if (suspended !== null) suspended.states = states;
    this.#beginNext(name, states);
  }

  #poll(): void {
    this.#checkFiles();
    for (const { flow } of this.#flows.all("running")) {
      if (flow instanceof Flow) flow.watchQueue();
      // A flow can pause itself.
      this.#storePause(flow);
    }
    this.#updateInactive();
  }

  #checkFiles(): void {
    try {
      this.reload();
      this.#unreadable = "";
    } catch (error) {
      // For example, the process has run out of file descriptors. That must not crash the broker.
      if (!(error instanceof Error && "syscall" in error)) throw error;
      this.#signature = null;
      const problem = systemReason(error);
      if (problem === this.#unreadable) return;
      this.#unreadable = problem;
      const { logger } = this.#dependencies;
      logger.error("cannot read the flows directory; keeping the current flows", { problem });
    }
  }
}
