import { resolve } from "node:path";
import {
  AkasaError,
  pause,
  refreshFiles,
  repeat,
  systemReason,
  timedOut,
  type Timer,
  within,
} from "../../../foundation/base/mod.ts";
import type { Outcome } from "../../../foundation/async/mod.ts";
import type { ShadowStats } from "../../rules/mod.ts";
import { BatchWriter } from "../batch.ts";
import { Bridges } from "./bridges.ts";
import { changeFlow, type FlowChange } from "./change-flow.ts";
import { FlowLifecycle } from "./flow-lifecycle.ts";
import { FlowTable } from "./flow-table.ts";
import type { Flow } from "./flow.ts";
import type { FlowStatus } from "./flow-status.ts";
import type { FlowTap } from "./flow-tap.ts";
import type { FlowsDependencies } from "./flows-dependencies.ts";
import type { ConnectionDefinition, FlowDefinition } from "../definition/flow-definition.ts";
import { type FlowFolder, folderSignature, pathOfFlow, readFlowFolder } from "../definition/flow-files.ts";
import { renamedFlowsIn } from "../definition/held-file.ts";
import { streamAddressOf } from "../definition/stream-address.ts";
import { followFlowFiles } from "../definition/follow-flow-files.ts";
import { decodesSparkplug, deletedTenantMarker } from "../steps/decode-step.ts";
import { type FlowTrialMessage, publicationOf, type TriedMessage } from "../steps/flow-trial.ts";
import { later, type SentMessage, type SentReport } from "./flow-source.ts";
import { appendRecord } from "./stored-births.ts";
import type { ModelForce } from "../../rules/mod.ts";
import { stateClientIdsOf, windowsClientIdOf } from "./stored-windows.ts";
import { deletionRecord } from "../windows/window-log.ts";
import type { DeadLetters } from "./dead-letters.ts";
import { InactiveQueues, type QueueCounts, type QueueOwner } from "./inactive-queues.ts";
import type { MoveNames } from "./queue-move.ts";
import { readDraft } from "./read-draft.ts";
import { movingStatus } from "../placement/moving-status.ts";
import type { ModelChecker } from "../steps/check-model.ts";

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

const queueWatchMilliseconds = 1000;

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
  #folder: FlowFolder;
  /** The old names of the flows that are being renamed. */
  #renamed: ReadonlySet<string> = new Set();
  #problems: ReadonlyMap<string, string> = new Map();
  #connections: FlowFolder["connections"] = new Map();
  /** Null forces the files to be read on the next poll. */
  #signature: string | null = null;
  /** The last error from reading the directory; empty after a success. */
  #unreadable = "";
  readonly #lifecycle: FlowLifecycle;
  readonly #timers: readonly Timer[] = [];
  readonly #inactive: InactiveQueues;
  readonly #bridges: Bridges;
  #stopping = false;

  constructor(dependencies: FlowsDependencies) {
    this.#dependencies = dependencies;
    const { directory, previous = [], clock } = dependencies;
    this.#folder = { flows: previous, problems: new Map(), connections: new Map() };
    this.#directory = directory === null ? null : resolve(directory);
    this.#bridges = new Bridges({
      ...dependencies,
      directory: this.#directory,
      post: (message) => this.#lifecycle.post(message),
    });
    this.#inactive = new InactiveQueues({
      ...dependencies,
      ownerOf: (name) => this.#ownerOf(name),
      isRenamed: (name) => this.#renamed.has(name),
      onMoved: ({ from, to }) => {
        for (const name of [from, to]) this.#lifecycle.beginNext(name);
      },
    });
    this.#lifecycle = new FlowLifecycle({
      ...dependencies,
      directory: this.#directory,
      flows: this.#flows,
      inactive: this.#inactive,
      bridges: this.#bridges,
      tap: () => this.tap,
      onChanged: () => {
        this.#updateInactive();
        this.#updateBridges();
      },
    });
    this.#inactive.resumeMoves();
    if (this.#directory === null) this.reselect();
    else {
      this.reload();
      const check = (): void => this.#checkFiles();
      this.#timers = [
        followFlowFiles(this.#directory, clock, check, () => this.#folder),
        repeat(
          clock,
          () => queueWatchMilliseconds,
          () => this.#watchQueues(),
        ),
      ];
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
      if (!statuses.has(inactive.name)) statuses.set(inactive.name, inactive);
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
  async moveQueue(names: MoveNames): Promise<QueueChange | null> {
    const { from, to } = names;
    const { share } = this.#dependencies;
    if (share === undefined) return this.#moveQueue(names);
    const checked = await this.#checkOrphanWhenSettled(from);
    if (checked?.ok !== true) return checked;
    const moved = await share.withFlow(to, () => this.#moveQueue(names));
    return moved ?? { ok: false, error: `${to} is moving between nodes; try again` };
  }

  async #moveQueue(names: MoveNames): Promise<QueueChange | null> {
    const { from, to } = names;
    if (this.#checkOrphan(from)?.ok === true) await this.streamsOpened();
    const backlog = await this.#inactive.backlogOf(from);
    const checked = this.#checkOrphan(from);
    if (checked?.ok !== true) return checked;
    const target = this.get(to);
    if (target === null) {
      const error = this.#inactive.isMoving(to)
        ? `another queue is being moved to or from ${to}; try again when that move is complete`
        : `no flow named ${to} is running; the target needs a valid file`;
      return { ok: false, error };
    }
    // The target's births are newer than the moved messages, so it would give their aliases the wrong names.
    if (decodesSparkplug(target.definition.steps)) {
      const error = `${to} decodes Sparkplug B and lacks the births of ${from}; restore ${from}.yaml to write its queue`;
      return { ok: false, error };
    }
    const { steps, from: filters } = target.definition;
    if (backlog.openWindows > 0 && steps.every(({ window }) => window?.seconds === undefined))
      return { ok: false, error: `${from} has ${backlog.openWindows} open time windows, and ${to} has no such window` };
    const unread = backlog.unreadStreams.find((name) => filters.every((one) => streamAddressOf(one)?.name !== name));
    if (unread !== undefined)
      return { ok: false, error: `${from} has unread messages in the stream ${unread}, which ${to} does not read` };
    this.#lifecycle.suspend(target);
    const { started, done } = this.#inactive.move(names);
    await started;
    const isComplete = (await within(this.#dependencies.clock, moveWaitMilliseconds, done)) === true;
    return { ...checked, messages: checked.messages + backlog.unreadMessages, isComplete };
  }

  /** Closes a flow, runs `work` on its queues, and reopens the flow. Returns null if the queues stay in use. */
  async whileClosed<Result>(name: string, work: () => Promise<Result>): Promise<Result | null> {
    if (this.#flows.get(name).isLocked || this.#inactive.isMoving(name)) return null;
    const flow = this.get(name);
    this.#flows.update(name, { isLocked: true });
    try {
      if (flow !== null) this.#lifecycle.suspend(flow);
      while (this.#lifecycle.isClosing(name) && !this.#stopping) await pause(this.#dependencies.clock, 10);
      this.#inactive.release(name);
      return this.#stopping ? null : await work();
    } finally {
      this.#flows.update(name, { isLocked: false });
      this.#lifecycle.beginNext(name);
    }
  }

  /** True if the store has windows of this flow, or keys of its `silence` step. */
  hasWindows(name: string): boolean {
    return (this.#dependencies.sessions.get(windowsClientIdOf(name))?.load ?? 0) > 0;
  }

  /** Deletes the windows of a tenant, before any further message can evict them. Call in {@link whileClosed}. */
  deleteWindows(name: string, tenant: string): void {
    const { sessions, clock } = this.#dependencies;
    const log = this.hasWindows(name) ? sessions.get(windowsClientIdOf(name)) : undefined;
    if (log !== undefined) appendRecord(log, deletionRecord(tenant), clock.now(), "windows");
  }

  /** Removes the Sparkplug births and the samples of a deleted tenant. In 0.8.0, the marker removes windows too. */
  forgetTenant(tenant: string): void {
    const { sessions, clock } = this.#dependencies;
    for (const [clientId, queue] of sessions) {
      const name = clientId.replace("$flow/", "");
      this.get(name)?.clearRecent();
      // The time windows of an orphaned queue may continue later.
      const state = this.#ownerOf(name).kind === "none" ? [windowsClientIdOf(name)] : stateClientIdsOf(name);
      if (!state.some((id) => sessions.has(id))) continue;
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
    if (flow !== undefined)
      return flow.definition.source?.connection === null ? (flow.source?.send(message) ?? null) : null;
    // The flow is restarting. Ask the sender to retry, because many senders drop a message after a 404.
    return this.#flows.next(name)?.source?.connection === null ? Promise.resolve(later) : null;
  }

  /** The running flow with this name, or null if there is none. */
  get(name: string): Flow | null {
    return this.#flows.running(name)?.flow ?? null;
  }

  /** Pauses or resumes a flow that is running or about to restart. Returns false if there is no such flow. */
  control(name: string, action: "pause" | "resume"): boolean {
    const flow = this.#flows.running(name)?.flow;
    flow?.[action]();
    this.#lifecycle.storePause(flow);
    if (flow !== undefined && action === "resume") this.#bridges.tryNow(flow.definition);
    const next = this.#flows.next(name);
    if (next !== null) this.#lifecycle.pauses.write(next, action === "pause" ? "" : null);
    return flow !== undefined || next !== null;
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

  /** The flows of this node's directory, wherever they run. */
  get definitions(): readonly FlowDefinition[] {
    return this.#folder.flows;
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
    await changeFlow({ directory: this.#directory, name, definition, checkModel: this.checkModel }, change);
    await refreshFiles();
    this.reload();
    const number = this.#flows.running(name)?.number;
    if (number === undefined) return true;
    this.#lifecycle.post({ kind: "reload", flow: number });
    // The flow may be waiting for a file that it can load.
    this.#lifecycle.post({ kind: "tryNow", flow: number });
    return true;
  }

  /** Validates a model in the flow thread. */
  readonly checkModel: ModelChecker = async (candidate) => {
    if (this.#stopping) return { ok: false, error: "the broker is shutting down" };
    return this.#lifecycle.test((test) => ({ kind: "checkModel", test, candidate }));
  };

  /** Passes a phase of a forced upload to the flow thread. */
  async forceModel(force: ModelForce): Promise<void> {
    if (!this.#stopping) await this.#lifecycle.test((test) => ({ kind: "forceModel", test, force }));
  }

  /** Loads the flows and modules that have changed, without waiting for the next poll. */
  async loadChanges(): Promise<void> {
    if (this.#directory === null || this.#stopping) return;
    // An invalid flow may only have lacked a schema.
    if (this.#problems.size > 0) this.#signature = null;
    this.#checkFiles();
    for (const { number } of this.#flows.all("running")) this.#lifecycle.post({ kind: "reload", flow: number });
    await this.#dependencies.share?.distributed();
    await this.streamsOpened();
  }

  /** Reloads the modules that have changed, and returns the errors of those that keep their previous version. */
  async reloadModules(): Promise<string[]> {
    const reloads = Array.from(this.#stopping ? [] : this.#flows.all("running"), ({ number: flow }) =>
      this.#lifecycle.test((test) => ({ kind: "reload", flow, test })),
    );
    const outcomes = await within(this.#dependencies.clock, waitMilliseconds, Promise.all(reloads));
    if (outcomes === timedOut) return ["a flow module is still loading"];
    return outcomes.flatMap((each) => (each.ok ? [] : [each.error]));
  }

  /** Resolves when the flows have their positions in their streams, or after a timeout if the store is failing. */
  async streamsOpened(): Promise<void> {
    const opening = this.#flows.definitions.flatMap(({ name }) => this.get(name)?.streamsOpened ?? []);
    if (opening.length > 0) await within(this.#dependencies.clock, waitMilliseconds, Promise.all(opening));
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
    const messages = flow?.takeRecent() ?? null;
    let definition: FlowDefinition;
    try {
      definition = readDraft({ directory, name, definition: current }, text);
    } catch (error) {
      if (error instanceof AkasaError) return { problem: error.message, tried: [] };
      throw error;
    }
    if (messages === null) return { problem: "", tried: [] };
    const tried = await this.#lifecycle.try({ definition, directory, messages });
    return { problem: "", tried };
  }

  /** Dry-runs a validated definition, which need not have a file. Returns null on a shard that does not coordinate. */
  preview(definition: FlowDefinition, samples: readonly FlowTrialMessage[]): Promise<readonly TriedMessage[]> | null {
    const directory = this.#directory;
    if (directory === null || this.#stopping || this.#dependencies.share?.isCoordinator === false) return null;
    const batch = new BatchWriter();
    for (const [index, sample] of samples.entries()) batch.add(publicationOf(sample), index + 1, sample.at);
    const messages = batch.take();
    return this.#lifecycle.try({ definition, directory, messages });
  }

  /** Tests a validated connection, which need not have a file. Returns null on a shard that does not coordinate. */
  testDraft(connection: ConnectionDefinition): Promise<Outcome> | null {
    const directory = this.#directory;
    if (directory === null || this.#stopping || this.#dependencies.share?.isCoordinator === false) return null;
    return this.#lifecycle.test((test) => ({ kind: "test", test, connection, directory }));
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
    return this.#lifecycle.test((test) => ({ kind: "test", test, connection, directory }));
  }

  /** Checks the files for changes immediately, without waiting for the next poll. */
  reload(): void {
    if (this.#directory === null) return;
    const signature = folderSignature(this.#directory);
    if (signature === this.#signature || this.#stopping) return;
    this.#signature = signature;
    this.#folder = readFlowFolder(this.#directory, this.#folder.flows);
    this.#renamed = renamedFlowsIn(this.#directory, this.#folder.flows);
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
      const hasVersion = this.#flows.running(flow) !== undefined || flows.some(({ name }) => name === flow);
      const stays = hasVersion ? "running the previous version" : "not running; messages stay queued";
      logger.error("invalid flow file", { flow, problem, stays });
    }
    this.#problems = problems;
    const names = new Set(flows.map(({ name }) => name));
    const removed = this.#flows.definitions
      .map(({ name }) => name)
      .filter((name) => !names.has(name) && !problems.has(name));
    for (const definition of flows) this.#lifecycle.open(definition);
    for (const name of removed) {
      if (share?.isElsewhere(name) !== true) {
        // In the turn in which a renamed flow subscribes, so that each message is in exactly one of the two queues.
        this.get(name)?.unsubscribe();
        this.#flows.update(name, { suspended: null });
      }
      this.#lifecycle.close(name);
    }
    if (share === undefined) this.#lifecycle.pauses.keep((name) => names.has(name) || problems.has(name));
    this.#updateInactive();
    this.#updateBridges();
  }

  /** Stops all flows. Unwritten messages stay queued for the next start. */
  async stop(): Promise<void> {
    this.#stopping = true;
    for (const timer of this.#timers) timer.cancel();
    this.#inactive.stop();
    await this.#lifecycle.stop();
  }

  #ownerOf(name: string): QueueOwner {
    // A flow that is about to restart must keep receiving messages.
    const definition = this.#flows.definitionOf(name);
    if (definition !== null) return { kind: "active" };
    if (this.#dependencies.share?.isElsewhere(name) === true) return { kind: "active" };
    // During shutdown the flows are closed, but not deleted.
    if (this.#stopping && this.#folder.flows.some((flow) => flow.name === name)) return { kind: "active" };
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
      return { ok: false, error: `${name} is finishing its last write; try again` };
    }
    return { ok: true, isComplete: true, ...this.#inactive.countsOf(name) };
  }

  #watchQueues(): void {
    for (const { flow } of this.#flows.all("running")) {
      flow.watchQueue();
      // A flow can pause itself.
      this.#lifecycle.storePause(flow);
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
