import type { MessagePort } from "node:worker_threads";
import {
  type Clock,
  errorDetail,
  FaultLogger,
  type Logger,
  systemClock,
  unpredictableRandom,
} from "../../../foundation/base/mod.ts";
import { type Outcome, PendingCalls } from "../../../foundation/async/mod.ts";
import { type BirthRecord, LiveModel, type ModelForce, type ShadowStats } from "../../rules/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Driver } from "../driver.ts";
import { BatchWriter, readBatch } from "../batch.ts";
import { isBridge, sourceBridgeOf } from "../bridge/mqtt-settings.ts";
import { emptyRecord, type SessionRecord } from "../bridge/remote-subscriptions.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { type TriedMessage, tryFlow } from "../steps/flow-trial.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { BatchMarker } from "./batch-mark.ts";
import type { BatchResult } from "./batch-tally.ts";
import { FlowWriter, WriterClosed, type WriterUpdate } from "./flow-writer.ts";
import type { HeldRequest } from "./held-rows.ts";
import { streamAddressOf } from "../definition/stream-address.ts";
import { openSource } from "../sources/source-types.ts";
import { problemOf } from "../../sink/mod.ts";
import { ConnectionSecrets } from "../definition/connection-secrets.ts";
import type { BrokerSettings } from "../sinks/broker.ts";
import type { Source } from "../sources/source.ts";
import { SinkGuard } from "./sink-guard.ts";
import { UnhandledErrorTracker } from "./unhandled-errors.ts";
import {
  expressionsOf,
  holdsTopics,
  loadLibrary,
  openDriver,
  overlapOf,
  rowKeyOf,
  sinkOrigins,
  testConnection,
} from "../sinks/mod.ts";
import type { ConnectionTest, FromFlowThread, StepsTest, ToFlowThread } from "./thread-message.ts";
import { ThreadBridges } from "./thread-bridges.ts";
import type { ThreadHeartbeat } from "./thread-heartbeat.ts";
import { withDeadline } from "./with-deadline.ts";
import { checkModel, type ModelCandidate } from "../steps/check-model.ts";

type Published = Extract<ToFlowThread, { readonly kind: "published" }>;

/** Timeout of a connection test, once its library is loaded. It is short because an operator is waiting. */
const testMilliseconds = 5000;

type OpenRequest = Extract<ToFlowThread, { kind: "open" }>;

interface OpenFlow {
  readonly request: OpenRequest;
  readonly steps: FlowSteps;
  readonly writer: FlowWriter;
  /** Null if the flow has no external source or is paused. */
  source: Source | null;
  /** Resolves when the paused sources have disconnected. */
  disconnected: Promise<void>;
}

/** Attribute errors and crashes to their causes. */
interface Trackers {
  readonly unhandledErrors: UnhandledErrorTracker;
  readonly marker?: BatchMarker;
}

const beatMilliseconds = 500;

/** Runs the writers of all flows, controlled by messages on `port`. */
export function runFlowThread(
  port: MessagePort,
  heartbeat: ThreadHeartbeat,
  clock: Clock = systemClock,
  trackers: Trackers = { unhandledErrors: new UnhandledErrorTracker(clock) },
): void {
  const thread = new FlowThread((message) => port.postMessage(message), heartbeat, clock, trackers);
  const beat = (): void => {
    heartbeat.beat();
    clock.after(beatMilliseconds, beat);
  };
  beat();
  port.on("message", (message: ToFlowThread) => {
    switch (message.kind) {
      case "open":
        thread.open(message);
        return;
      case "bridge":
        thread.bridges.receive(message);
        return;
      case "batch":
        thread.write(message.flow, (writer) => writer.write(message.bytes));
        return;
      case "closeWindows":
        thread.write(message.flow, (writer) => writer.closeWindows(message.time));
        return;
      case "births":
        thread.restoreBirths(message.flow, message.records);
        return;
      case "windows":
        thread.restoreWindows(message.flow, message.records);
        return;
      case "tryNow":
        thread.tryNow(message.flow);
        return;
      case "silence":
        thread.askSilence(message);
        return;
      case "skip":
        void thread.skip(message.flow, message.request);
        return;
      case "held":
        void thread.settleHeld(message.flow, message.request);
        return;
      case "reload":
        void thread.reload(message.flow, message.test);
        return;
      case "pause":
        thread.pause(message.flow);
        return;
      case "resume":
        thread.resume(message.flow);
        return;
      case "test":
        void thread.test(message);
        return;
      case "checkModel":
        void thread.checkModel(message.test, message.candidate);
        return;
      case "forceModel":
        void thread.forceModel(message.test, message.force);
        return;
      case "try":
        void thread.try(message);
        return;
      case "published":
        thread.published(message);
        return;
      case "accepted":
        thread.accepted(message.batch);
        return;
      case "close":
        void thread.close(message.flow);
        return;
      case "stop":
        void thread.closeAll().then(() => port.close());
        return;
      default:
        message satisfies never;
    }
  });
}

class FlowThread {
  readonly bridges: ThreadBridges;
  readonly #post: (message: FromFlowThread) => void;
  readonly #heartbeat: ThreadHeartbeat;
  readonly #clock: Clock;
  readonly #unhandledErrors: UnhandledErrorTracker;
  readonly #marker: BatchMarker | undefined;
  readonly #flows = new Map<number, OpenFlow>();
  /** The latest records of remote sessions by flow, for a source that is paused and resumed. */
  readonly #records = new Map<number, SessionRecord>();
  /** Batches that are being published on this broker, or stored in a queue. */
  readonly #publishing = new PendingCalls<Published>();
  /** By batch: see `BrokerSettings.publish`. */
  readonly #onAccepted = new Map<number, () => void>();
  /** Flows with a running module, most recent last. Several can run while others are awaiting. */
  readonly #running: number[] = [];
  readonly #closing = new AbortController();

  constructor(
    post: (message: FromFlowThread) => void,
    heartbeat: ThreadHeartbeat,
    clock: Clock,
    { unhandledErrors, marker }: Trackers,
  ) {
    this.bridges = new ThreadBridges((message) => {
      post(message);
      if (message.action === "event" && message.event.kind === "connected") this.#wakeWriters(message.name);
    }, clock);
    this.#post = post;
    this.#heartbeat = heartbeat;
    this.#clock = clock;
    this.#unhandledErrors = unhandledErrors;
    this.#marker = marker;
  }

  open(request: OpenRequest): void {
    const { flow, definition, directory, states } = request;
    const { name, connection, target, timeout_seconds: timeoutSeconds } = definition;
    const secrets = new ConnectionSecrets(connection, { env: process.env, directory });
    const isFromBroker = definition.source?.connection?.system === "mqtt";
    const own: BrokerSettings = {
      publish: (...batch) => this.#publish(flow, ...batch),
      isBridge: isFromBroker,
      overdue: new WeakMap(),
    };
    const shared = isBridge(connection) ? { bridge: () => this.bridges.get(connection.name) } : {};
    const onRun = (isRunning: boolean): void => {
      if (isRunning) this.#running.push(flow);
      else this.#running.splice(this.#running.lastIndexOf(flow), 1);
      this.#heartbeat.flow = this.#running.at(-1) ?? 0;
    };
    const logger = new FaultLogger(this.#loggerOf({ flow: name }), (faults) =>
      this.#post({ kind: "faults", flow, faults }),
    );
    const dependencies = {
      directory,
      clock: this.#clock,
      logger,
      onRun,
      runner: this.#unhandledErrors.runnerFor(logger),
    };
    const expressions = expressionsOf(connection.system, target);
    const onShadow = (step: number, reading: ShadowStats): void => this.#post({ kind: "shadow", flow, step, reading });
    const publish = (publication: Publication): void => {
      const batch = new BatchWriter();
      batch.add(publication, 0, publication.receivedAt);
      void this.#publish(flow, batch.take());
    };
    const live = { filters: definition.source?.topics ?? definition.from, publish };
    const steps = new FlowSteps(definition.steps, expressions, {
      dependencies,
      states,
      onShadow,
      live,
      rowKey: rowKeyOf(connection.system, target),
      valuesMax: definition.max_values,
    });
    const readsStream = definition.from.some((filter) => streamAddressOf(filter) !== null);
    const open = (signal: AbortSignal): Promise<Driver> => {
      const settings = connection.system === "broker" ? { ...own } : { ...secrets.resolve(), ...shared };
      return openDriver(connection.system, { flow: name, connection: settings, target, readsStream, signal });
    };
    const guard = this.#guardOf(connection.system, logger, secrets);
    const writer = new FlowWriter({
      holdsTopics: holdsTopics(connection.system, target),
      listsRows: definition.source?.connection === null,
      steps,
      open: guard === null ? open : (signal) => guard.open(open, signal),
      workOn: this.#marker?.workOn.bind(this.#marker, name),
      overlap: overlapOf(connection.system, target),
      redact: (text) => secrets.redact(text),
      timeoutMilliseconds: timeoutSeconds * 1000,
      random: unpredictableRandom(),
      clock: this.#clock,
      onUpdate: (update) => this.#post({ kind: "update", flow, update }),
    });
    writer.check(() => loadLibrary(connection.system));
    const source = definition.paused ? null : this.#openSource(request);
    this.#flows.set(flow, { request, steps, writer, source, disconnected: Promise.resolve() });
  }

  write(flow: number, run: (writer: FlowWriter) => Promise<BatchResult>): void {
    const open = this.#flows.get(flow);
    if (open === undefined) return;
    run(open.writer).then(
      (result) => this.#post({ kind: "done", flow, result }),
      (error: unknown) => {
        // Any other error is a bug. It crashes the thread, and all flows restart.
        if (!(error instanceof WriterClosed)) throw error;
      },
    );
  }

  restoreBirths(flow: number, records: readonly BirthRecord[]): void {
    this.#flows.get(flow)?.steps.sparkplug?.restoreBirths(records);
  }

  restoreWindows(flow: number, records: readonly string[]): void {
    this.#flows.get(flow)?.steps.restoreWindows(records);
  }

  tryNow(flow: number): void {
    this.#flows.get(flow)?.writer.tryNow();
  }

  askSilence({ flow, call, request }: Extract<ToFlowThread, { kind: "silence" }>): void {
    const reply = this.#flows.get(flow)?.steps.silence?.answer(request) ?? null;
    if (call !== null) this.#post({ kind: "silence", flow, call, reply });
  }

  async skip(flow: number, request: number): Promise<void> {
    const outcome = (await this.#flows.get(flow)?.writer.skip()) ?? "notBlocked";
    this.#post({ kind: "skipped", flow, request, outcome });
  }

  async settleHeld(flow: number, { action, numbers }: HeldRequest): Promise<void> {
    const held = this.#flows.get(flow)?.writer.held;
    if (action === "forget") held?.forget(numbers);
    else if (held !== undefined) this.#post({ kind: "held", flow, result: await held.write(numbers) });
  }

  async reload(flow: number, test: number | undefined): Promise<void> {
    const [error] = (await this.#flows.get(flow)?.steps.reload()) ?? [];
    if (test === undefined) return;
    this.#post({ kind: "tested", test, outcome: error === undefined ? { ok: true } : { ok: false, error } });
  }

  /** Disconnects from the source, which redelivers unacknowledged messages later. */
  pause(flow: number): void {
    const open = this.#flows.get(flow);
    if (open === undefined) return;
    open.disconnected = open.source?.close() ?? open.disconnected;
    open.source = null;
  }

  /** Connects to the source immediately, skipping any backoff. */
  resume(flow: number): void {
    const open = this.#flows.get(flow);
    if (open === undefined) return;
    if (open.source === null) open.source = this.#openSource(open.request, open.disconnected);
    else open.source.tryNow();
  }

  /** Connects and authenticates as a flow would. */
  async test({ test, connection, directory }: ConnectionTest): Promise<void> {
    const secrets = new ConnectionSecrets(connection, { env: process.env, directory });
    const connect = async (signal: AbortSignal): Promise<void> => {
      const settings = { connection: secrets.resolve(), signal };
      const testAlone = (): Promise<void> => testConnection(connection.system, settings);
      await (isBridge(connection) ? this.bridges.test(connection.name, signal, testAlone) : testAlone());
    };
    const deadline = { clock: this.#clock, milliseconds: testMilliseconds, closing: this.#closing.signal };
    const guard = this.#guardOf(connection.system, this.#loggerOf({ connection: connection.name }), secrets);
    const outcome = await loadLibrary(connection.system)
      .then(() => withDeadline((signal) => guard?.test(connect, signal) ?? connect(signal), deadline))
      .then(
        (): Outcome => ({ ok: true }),
        (error: unknown): Outcome => ({ ok: false, error: secrets.redact(problemOf(error).text) }),
      );
    this.#post({ kind: "tested", test, outcome });
  }

  async checkModel(test: number, candidate: ModelCandidate): Promise<void> {
    this.#post({ kind: "tested", test, outcome: await checkModel(candidate) });
  }

  async forceModel(test: number, force: ModelForce): Promise<void> {
    await LiveModel.force(force);
    this.#post({ kind: "tested", test, outcome: { ok: true } });
  }

  async try({ test, definition, directory, messages }: StepsTest): Promise<void> {
    const publications = readBatch(messages).map(({ publication }) => publication);
    const failed = (error: unknown): readonly TriedMessage[] => {
      const problem = errorDetail(error);
      return publications.map(({ topic, payload }) => {
        return {
          topic: localName(topic.name),
          payload: Uint8Array.from(payload),
          steps: [],
          rows: [],
          rowsJson: "[]",
          problem,
          log: [],
        };
      });
    };
    const running = [...this.#flows.values()].find(({ request }) => request.definition.name === definition.name);
    const births = running?.steps.sparkplug?.births?.records();
    const results = await tryFlow(definition, directory, publications, births).catch(failed);
    this.#post({ kind: "tried", test, results });
  }

  accepted(batch: number): void {
    this.#onAccepted.get(batch)?.();
  }

  published(result: Published): void {
    this.#onAccepted.delete(result.batch);
    this.#publishing.resolve(result.batch, result);
  }

  async close(flow: number): Promise<void> {
    const open = this.#flows.get(flow);
    this.pause(flow);
    await Promise.all([open?.writer.close(), open?.disconnected]);
    this.#flows.delete(flow);
    this.#records.delete(flow);
    const states = open?.steps.handOver() ?? {};
    open?.steps.close();
    this.#post({ kind: "closed", flow, states });
  }

  async closeAll(): Promise<void> {
    this.#closing.abort(new Error("the broker is shutting down"));
    await Promise.all([...[...this.#flows.keys()].map((flow) => this.close(flow)), this.bridges.closeAll()]);
  }

  /** Ends the backoff of the flows that write to a bridge. */
  #wakeWriters(bridge: string): void {
    for (const { request, writer } of this.#flows.values()) {
      if (request.definition.connection.name === bridge) writer.tryNow();
    }
  }

  /** Returns null for a built-in sink, whose uncaught errors are bugs of the broker. */
  #guardOf(type: string, logger: Logger, secrets: ConnectionSecrets): SinkGuard | null {
    const origin = sinkOrigins().get(type);
    if (origin === undefined) return null;
    const redact = (text: string): string => secrets.redact(text);
    return new SinkGuard(origin.plugin, { unhandledErrors: this.#unhandledErrors, clock: this.#clock, logger, redact });
  }

  /** A logger that forwards the entries of a flow or a connection to the broker's log. */
  #loggerOf(subject: { readonly flow: string } | { readonly connection: string }): Logger {
    const forward =
      (level: "debug" | "info" | "warn" | "error"): Logger["info"] =>
      (message, fields = {}) =>
        this.#post({ kind: "log", level, message, fields: { ...subject, ...fields } });
    return { debug: forward("debug"), info: forward("info"), warn: forward("warn"), error: forward("error") };
  }

  async #publish(
    flow: number,
    bytes: Uint8Array,
    onRefused?: (index: number, reason: string) => void,
    onAccepted?: () => void,
  ): Promise<number> {
    const result = await this.#publishing.call((batch) => {
      if (onAccepted !== undefined) this.#onAccepted.set(batch, onAccepted);
      this.#post({ kind: "publish", flow, batch, bytes });
    });
    for (const [index, reason] of result.refusals ?? []) onRefused?.(index, reason);
    return result.taken;
  }

  /** Returns null for flows whose messages come from the shard: local topics, bridges and HTTP sources. */
  #openSource({ flow, definition, directory, record }: OpenRequest, after = Promise.resolve()): Source | null {
    const { name, source } = definition;
    const connection = source?.connection ?? null;
    if (source === null || connection === null || sourceBridgeOf(definition) !== null) return null;
    const secrets = new ConnectionSecrets(connection, { env: process.env, directory });
    const redacted = (update: WriterUpdate): WriterUpdate =>
      update.state === "running" ? update : { ...update, error: secrets.redact(update.error) };
    const save = (saved: SessionRecord): void => {
      this.#records.set(flow, saved);
      this.#post({ kind: "record", flow, record: saved });
    };
    return openSource(connection.system, {
      record: { initial: this.#records.get(flow) ?? record ?? emptyRecord, save },
      onLost: (messages, reason) => this.#post({ kind: "lost", flow, messages, reason }),
      logger: this.#loggerOf({ flow: name }),
      after,
      flow: name,
      settings: () => secrets.resolve(),
      topics: source.topics,
      qos: source.qos,
      clock: this.#clock,
      store: async (bytes, previous = null) =>
        (await this.#publishing.call((batch) => this.#post({ kind: "store", flow, batch, bytes, after: previous })))
          .taken,
      onUpdate: (update) => this.#post({ kind: "sourceUpdate", flow, update: redacted(update) }),
    });
  }
}
