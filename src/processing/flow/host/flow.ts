import { type Clock, type Logger, nextTurn } from "../../../foundation/base/mod.ts";
import {
  filterCovers,
  flowSubscriptionsOf,
  type Properties,
  type TopicFilter,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { BirthRecord } from "../../rules/mod.ts";
import { DropReason, type LocalClient, type LocalClientOptions } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Streams } from "../../../mqtt/streams/mod.ts";
import { isBridge } from "../bridge/mqtt-settings.ts";
import { type CrashSuspects, poisonReason } from "./crash-suspects.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import { DeadLetters } from "./dead-letters.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { streamAddressOf } from "../definition/stream-address.ts";
import type { DeadMessage } from "../worker/dead-message.ts";
import type { BatchResult } from "../worker/batch-tally.ts";
import type { WriterUpdate } from "../worker/flow-writer.ts";
import type { HeldMessage, HeldRequest, HeldResult } from "../worker/held-rows.ts";
import { type FlowFailure, HeldTopics, type QueuedMessage } from "./held-topics.ts";
import { RecentMessages } from "./recent-messages.ts";
import { contentOf } from "../retry-envelope.ts";
import type { RetainedAccess } from "./retained-births.ts";
import { StoredBirths } from "./stored-births.ts";
import { type SilenceDependencies, SilenceWatch } from "./silence-watch.ts";
import { StoredWindows, type WindowDependencies } from "./stored-windows.ts";
import { cursorFiltersOf } from "./stream-positions.ts";
import { StreamSources } from "./stream-sources.ts";
import { decodesSparkplug } from "../steps/decode-step.ts";
import { propertiesOf } from "../steps/step-message.ts";
import { addUnparsable, noUnparsable } from "../steps/unparsable.ts";
import { MessageSkips, type SkipResult } from "./message-skips.ts";
import { FlowPause } from "./flow-pause.ts";
import { passFlow } from "../sinks/hops.ts";
import { mayOverfill, type WaitingFlow } from "./deadlock.ts";
import { WindowTimer } from "./window-timer.ts";
import { withArrival } from "./with-arrival.ts";
import { FlowBatches } from "./flow-batches.ts";
import { type FlowStatus, isAlmostFull } from "./flow-status.ts";
import { type FlowTap, problemsOf, traceBatch } from "./flow-tap.ts";
import type { FlowSource, SentReport } from "./flow-source.ts";
import { RejectedMessages } from "./rejected-messages.ts";

/** Dependencies of a {@link Flow}. */
export interface FlowDependencies extends WindowDependencies, SilenceDependencies {
  readonly openClient: (options: LocalClientOptions) => LocalClient;
  /** Transfers a batch to the flow thread. */
  readonly send: (bytes: Uint8Array<ArrayBuffer>) => void;
  /** Has the flow thread close the time windows that are due. It responds as to a batch. */
  readonly closeWindows?: (time: number) => void;
  /** Transfers the stored Sparkplug births to the flow thread. */
  readonly sendBirths?: (records: readonly BirthRecord[]) => void;
  /** True if this flow has ever stored Sparkplug births. */
  readonly hasBirths?: boolean;
  /** See `DeadLettersOptions`. */
  readonly hasEvictions?: boolean;
  /** The source of the births that precede the flow. */
  readonly retained?: RetainedAccess | undefined;
  /** Loads the streams. Absent, or resolves with null: the broker has no store. */
  readonly streams?: (() => Promise<Streams | null>) | undefined;
  /** Makes the flow thread skip its backoff and retry immediately. */
  readonly tryNow: () => void;
  /** Makes the flow thread give up on the message whose write keeps failing. */
  readonly skip?: (request: number) => void;
  /** Passes a request for held messages to the flow thread. */
  readonly sendHeld?: (request: HeldRequest) => void;
  /** Converts a monotonic timestamp to milliseconds since 1970. The result is stable across redeliveries. */
  readonly wallTimeOf: (timestamp: number) => number;
  /** Absent or null: the messages come from this broker or from a bridge. */
  readonly source?: FlowSource | null;
  /** Absent: no message is suspected of a crash. */
  readonly suspects?: CrashSuspects;
  /** Returns null while no trace is running. */
  readonly tap?: () => FlowTap | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The shard side of a flow: a local client that acknowledges messages once the sink has stored them. */
export class Flow implements WaitingFlow {
  readonly definition: FlowDefinition;
  readonly skips: MessageSkips;
  /** Null without a `silence` step. */
  readonly silence: SilenceWatch | null;
  readonly held: HeldTopics;
  readonly source: FlowSource | null;
  /** Flows whose full queues refused this flow's last publish. */
  #refusedBy: readonly Flow[] = [];
  readonly #dependencies: FlowDependencies;
  readonly #client: LocalClient;
  readonly #deadLetters: DeadLetters;
  readonly #rejected: RejectedMessages;
  readonly #births: StoredBirths | null;
  readonly #windows: StoredWindows | null;
  /** Null without a time window, a `silence` step or stored windows. */
  readonly #windowTimer: WindowTimer | null;
  /** Null if `from` cannot name a stream. */
  readonly #sources: StreamSources | null;
  #isLoadingBirths = false;
  readonly #recent: RecentMessages;
  readonly #batches: FlowBatches;
  readonly #pause: FlowPause;
  #update: WriterUpdate = { state: "running" };
  #almostFull = false;
  readonly #countedSince: number;
  #written = 0;
  #filtered = 0;
  #errors = 0;
  #unparsable = noUnparsable;
  /** Called when the flow thread has completed all batches, or cannot write at the moment. */
  #onIdle: () => void = () => {};

  constructor(definition: FlowDefinition, dependencies: FlowDependencies) {
    this.definition = definition;
    this.#countedSince = dependencies.clock.wallTime();
    this.#dependencies = dependencies;
    this.#pause = new FlowPause(definition, dependencies.logger, () => this.source?.pause());
    this.source = dependencies.source ?? null;
    this.skips = new MessageSkips(dependencies.clock, (request) => dependencies.skip?.(request));
    this.held = new HeldTopics({
      batch: definition.batch,
      send: (request) => dependencies.sendHeld?.(request),
      onFinished: (messages, result) => this.#finishHeld(messages, result),
      isPaused: () => this.#pause.isPaused,
      clock: dependencies.clock,
    });
    this.#recent = new RecentMessages(dependencies.wallTimeOf);
    const { name, queue, batch, dead_letters: deadLetters } = definition;
    const { openClient, hasEvictions, clock, logger } = dependencies;
    this.#batches = new FlowBatches(definition, clock, () => this.#advance());
    const windowBatches = this.#batches.heldMax;
    this.#deadLetters = new DeadLetters({
      flow: name,
      messagesMax: deadLetters.messages ?? Infinity,
      hasEvictions,
      openClient,
    });
    this.#client = openClient({
      clientId: `$flow/${name}`,
      refusesWhenFull: queue.when_full === "refuse",
      // The filters of a bridge are its configuration. Those of other flows count as subscriptions.
      isInternal: isBridge(definition.connection),
      // The flow's own output may match its filters. If its full queue refused that output, the flow would deadlock.
      filtersOut: (publication) => this.#isOwnOutput(propertiesOf(publication)),
      queueLimits: { queuedMessagesMax: queue.messages, storedMessagesMax: 0, queuedBytesMax: queue.bytes },
      windowMessages: Math.min(batch.messages * windowBatches, 0xffff),
      windowBytes: batch.bytes * windowBatches,
      receive: (publication, number) => this.#receive(publication, number),
    });
    this.#rejected = new RejectedMessages({
      flow: name,
      client: this.#client,
      deadLetters: this.#deadLetters.rejected,
      clock,
      logger,
    });
    this.#births = this.#openBirths();
    this.#windows = StoredWindows.open(definition, dependencies, () => this.#advance());
    this.#sources = this.#subscribe();
    this.silence = definition.steps.some(({ silence }) => silence !== undefined)
      ? new SilenceWatch(dependencies, this.#client, () => this.#windows?.isLoading === true)
      : null;
    const closesWindows =
      this.#windows?.isLoading === true ||
      definition.steps.some(({ window, silence }) => (window?.seconds ?? silence) !== undefined);
    this.#windowTimer = closesWindows
      ? new WindowTimer({ ...dependencies, client: this.#client, sources: this.#sources, onDue: () => this.#advance() })
      : null;
  }

  #subscribe(): StreamSources | null {
    const filters = this.definition.from as readonly TopicFilter[];
    const client = this.#client;
    if (filters.every((filter) => streamAddressOf(filter) === null)) {
      client.subscribe(filters.flatMap(flowSubscriptionsOf));
      return null;
    }
    const { streams = () => Promise.resolve(null), clock, logger } = this.#dependencies;
    const isPaused = (): boolean => this.#pause.isPaused;
    const onGap = (): void => this.#births?.noteGap();
    return new StreamSources({ flow: this.definition.name, filters, client, streams, isPaused, onGap, clock, logger });
  }

  /** Resolves when the flow has its start positions in its streams. Null if `from` names no stream. */
  get streamsOpened(): Promise<void> | null {
    return this.#sources?.opened ?? null;
  }

  #openBirths(): StoredBirths | null {
    const { name: flow, from: filters, steps } = this.definition;
    const { openClient, clock, sendBirths, retained, hasBirths = false } = this.#dependencies;
    const isUsed = decodesSparkplug(steps);
    if (!isUsed && !hasBirths) return null;
    this.#isLoadingBirths = true;
    const onLoaded = (records: readonly BirthRecord[]): void => {
      sendBirths?.(records);
      this.#isLoadingBirths = false;
      this.#advance();
    };
    const queue = this.#client.session;
    return new StoredBirths({ flow, queue, filters, isUsed, retained, openClient, now: () => clock.now(), onLoaded });
  }

  /** Starts writing. */
  begin(): void {
    this.#client.pumpLater();
  }

  read(): FlowStatus {
    const { session, taken } = this.#client;
    const { name, connection } = this.definition;
    const expired = session.dropped[DropReason.expired] as number;
    const dropped = session.dropped.reduce((sum, count) => sum + count, this.#rejected.dropped) - expired;
    const detail = this.#errorDetail;
    const failing = this.held.failing.length;
    const status: FlowStatus = {
      name,
      connection: connection.name,
      state: this.#pause.isPaused ? "paused" : this.#update.state,
      error: this.#error,
      ...(this.#pause.isByOperator && { isPausedByOperator: true }),
      ...(detail === undefined ? {} : { errorDetail: detail }),
      countedSince: this.#countedSince,
      written: this.#written,
      filtered: this.#filtered,
      ...this.#unparsable,
      ...this.#windows?.read(),
      dead: this.#rejected.stored,
      expired,
      dropped: dropped + this.#deadLetters.droppedWindows + (this.#sources?.lost ?? 0),
      errors: this.#errors,
      queuedMessages: session.queued + taken + this.held.total.messages,
      queuedBytes: session.queuedBytes + this.#client.takenBytes + this.held.total.queuedBytes,
      oldestSeconds: this.#client.oldestSeconds(this.#dependencies.clock.now()),
      queueFilled: Math.round(session.filled * 1000) / 1000,
      almostFull: this.#almostFull,
      deadLetters: this.#deadLetters.messages,
      ...(failing > 0 && { failing }),
      deadLettersFull: this.#deadLetters.rejected.isFull,
      ...(this.#sources === null ? {} : { streamLag: this.#sources.lag }),
    };
    return this.source?.describe(status) ?? status;
  }

  /** Handles the result of the oldest batch in the flow thread. */
  done(result: BatchResult): void {
    // Ignore late results after the flow has closed.
    if (this.#batches.inFlight === 0) return;
    this.#batches.finishOldest();
    this.#reportToSuspects();
    const { written, filtered, unparsable = 0, expired, dead, deferred = [], deadSummary = "" } = result;
    this.#written += written;
    this.#filtered += filtered;
    this.#unparsable = addUnparsable(this.#unparsable, result);
    const tap = this.#dependencies.tap?.() ?? null;
    if (tap !== null) traceBatch(tap, this.definition.name, this.#client, result);
    for (const index of expired) {
      const publication = this.#client.message(index);
      if (publication !== null) this.#client.session.drop(DropReason.expired, publication);
    }
    if (dead.length > 0) this.#moveToDeadLetters(dead, deadSummary, (index) => this.#queuedAt(index));
    this.#rejected.requeue(deferred, result.deferredSummary ?? "");
    if (result.births !== undefined) this.#births?.store(result.births);
    if (result.windows !== undefined) this.#windows?.store(result.windows);
    this.#deadLetters.addWindows(result.windows?.abandoned ?? [], this.definition, this.#dependencies.clock);
    // Acknowledge in the same turn that adds the dead letters, so that a crash leaves each message in one of the
    // queues.
    const rejected = new Set([...dead, ...deferred].map(({ index }) => index)).size;
    const finished = written + filtered + unparsable + expired.length + rejected;
    if (this.source?.hasSenders === true) this.#respondToSenders(result, finished);
    this.#acknowledge(result.held ?? [], finished);
    if (result.windows !== undefined) this.#windowTimer?.onBatch(finished, result.windows);
    this.#pause.onBatch(written, dead, deadSummary);
    this.#advance();
    this.#sources?.wake();
    this.source?.wake();
    if (this.#batches.inFlight === 0) this.#onIdle();
  }

  /** @param finished the number of the batch's messages that are not held */
  #respondToSenders({ dead, deferred = [], held = [], withRows }: BatchResult, finished: number): void {
    const reports = new Map<number, SentReport>();
    for (const index of withRows ?? []) reports.set(index, { outcome: "published", reason: "" });
    for (const { index } of [...deferred, ...held]) reports.set(index, { outcome: "queued", reason: "" });
    for (const { index, reason } of dead) reports.set(index, { outcome: "refused", reason });
    for (let index = 0; index < finished + held.length; index++) {
      const message = this.#client.message(index);
      if (message !== null) this.source?.settle(message, reports.get(index) ?? { outcome: "filtered", reason: "" });
    }
  }

  /** Removes the oldest batch from the window. @param finished the number of its messages that are not held */
  #acknowledge(held: readonly HeldMessage[], finished: number): void {
    let next = 0;
    for (const message of held) {
      this.#client.acknowledge(message.index - next);
      this.held.add({ number: this.#client.numberOf(0), publication: this.#client.setAside() }, message);
      next = message.index + 1;
    }
    this.#client.acknowledge(finished + held.length - next);
    if (held.length === 0) return;
    this.held.schedule();
    const fields = { flow: this.definition.name, messages: held.filter(({ failure }) => failure !== null).length };
    if (fields.messages > 0)
      this.#dependencies.logger.warn("flow messages keep failing; holding back their topics", fields);
  }

  #finishHeld(messages: readonly QueuedMessage[], { expired, dead }: Pick<HeldResult, "expired" | "dead">): void {
    const tap = this.#dependencies.tap?.();
    const problems = problemsOf({ expired, dead });
    for (const [index, { publication }] of messages.entries()) {
      tap?.done(this.definition.name, contentOf(publication), problems.get(index) ?? null);
      if (expired.includes(index)) this.#client.session.drop(DropReason.expired, publication);
    }
    this.#written += messages.length - problems.size;
    if (dead.length > 0) this.#moveToDeadLetters(dead, "rejected or skipped after retries", (index) => messages[index]);
    this.#client.acknowledgeAside(messages.map(({ number }) => number));
    this.#advance();
    this.#sources?.wake();
  }

  #queuedAt(index: number): QueuedMessage | undefined {
    const publication = this.#client.message(index);
    return publication === null ? undefined : { number: this.#client.numberOf(index), publication };
  }

  /** The messages that are being retried. The oldest message stands for a failing write that blocks the whole flow. */
  get failures(): FlowFailure[] {
    const topic = this.#update.state === "running" ? undefined : this.#client.message(0)?.topic.name;
    if (topic === undefined) return this.held.failing;
    const heldBack = this.#client.session.queued + this.#client.taken - 1;
    return [...this.held.failing, { topic, attempts: null, heldBack, reason: this.#errorDetail ?? this.#error }];
  }

  onUpdate(update: WriterUpdate): void {
    const { logger } = this.#dependencies;
    const { name: flow } = this.definition;
    const before = this.#update;
    this.#update = update;
    if (update.state === "running") {
      logger.info("flow recovered; writing again", { flow });
      return;
    }
    this.#errors++;
    const { state, error, detail } = update;
    const fields = { flow, error, ...(detail === undefined ? {} : { restrictedDetail: detail }) };
    const isNew = before.state !== state || before.error !== error;
    if (isNew && state === "paused") logger.error("flow paused: configuration error; retrying every 60 s", fields);
    if (isNew && state === "retrying") logger.warn("flow write failed; retrying with backoff", fields);
    this.source?.release();
    this.#onIdle();
  }

  /** Checks the queue usage. Call once per second. */
  watchQueue(): void {
    const { filled } = this.#client.session;
    const almostFull = isAlmostFull(filled, { almostFull: this.#almostFull });
    if (almostFull === this.#almostFull) return;
    this.#almostFull = almostFull;
    const { logger } = this.#dependencies;
    const fields = { flow: this.definition.name, percent: Math.floor(filled * 100) };
    if (almostFull) logger.warn("flow queue is almost full", fields);
    else logger.info("flow queue is no longer almost full", fields);
  }

  /** Stops writing after the in-flight batches. @param reason the error; empty for a manual pause */
  pause(reason = ""): void {
    this.#pause.begin(reason);
  }

  resume(): void {
    this.#pause.end();
    if (this.#update.state !== "running") this.#dependencies.tryNow();
    this.held.retryNow();
    this.source?.resume();
    this.#advance();
    this.#sources?.wake();
  }

  /** True if the flow's queue is full and would refuse this message. */
  refuses({ topic, properties }: { readonly topic: string; readonly properties: Readonly<Properties> }): boolean {
    const { from } = this.definition;
    if (!this.#isFull || this.#isOwnOutput(properties)) return false;
    return from.some((filter) => filterCovers(filter as TopicFilter, topic as TopicName));
  }

  /** Records the flows whose full queues refused this flow's last publish; empty if it succeeded. */
  refusedBy(flows: readonly Flow[]): void {
    this.#refusedBy = flows;
  }

  get waitsFor(): readonly Flow[] {
    return this.#pause.isPaused ? [] : this.#refusedBy.filter((flow) => flow.#isFull);
  }

  /** True if this flow may publish beyond the limits of the queues that refuse it. */
  get mayOverfill(): boolean {
    return this.#refusedBy.every((flow) => mayOverfill(this.#client.session, flow.#client.session));
  }

  get #isFull(): boolean {
    return this.#client.session.refusesOthers(0);
  }

  /** True if this flow published the message to this broker. */
  #isOwnOutput(properties: Readonly<Properties>): boolean {
    const { name, connection } = this.definition;
    return connection.system === "broker" && passFlow(properties, name) === null;
  }

  /** Why the flow is paused: empty for a manual pause, null if it is not paused. */
  get pauseReason(): string | null {
    return this.#pause.isPaused ? this.#pause.error : null;
  }

  /** See `StoredPauses.read`. */
  get storedPause(): string | null | undefined {
    return this.#pause.stored;
  }

  get #error(): string {
    if (this.#pause.error !== "") return this.#pause.error;
    return this.#update.state === "running" ? (this.#sources?.problem ?? "") : this.#update.error;
  }

  get #errorDetail(): string | undefined {
    if (this.#pause.error !== "") return this.#pause.errorDetail;
    return this.#update.state === "running" ? undefined : this.#update.detail;
  }

  get deadLetters(): DeadLetters {
    return this.#deadLetters;
  }

  /** Moves dead letters to the end of the queue, to be written again. */
  retryDeadLetters(count: number): Promise<number> {
    const { session } = this.#client;
    return this.#deadLetters.rejected.remove(Math.min(count, session.room), (publication) =>
      session.takeOver(publication, syntheticSubscription(session)),
    );
  }

  /** Moves the dead letters with these IDs back into the queue, as far as it has room. */
  async retryChosenDeadLetters(ids: readonly string[]): Promise<number> {
    const { session } = this.#client;
    const left = await this.#deadLetters.rejected.removeChosen(ids, (publication) => {
      if (session.room <= 0) return false;
      session.takeOver(publication, syntheticSubscription(session));
      return true;
    });
    return ids.length - left.length;
  }

  /** Makes a dead letter of the message whose write keeps failing. */
  async skip(): Promise<SkipResult> {
    if (this.#deadLetters.rejected.isFull)
      return { ok: false, error: "the dead-letter queue is full; retry or delete dead letters first" };
    const outcome = this.held.skip();
    if (outcome === "writing") return { ok: false, error: "the message is being retried right now; try again" };
    return outcome === "none" ? this.skips.request() : { ok: true, messages: 1, isComplete: true };
  }

  /** Stops queuing new messages. The positions in streams stay. */
  unsubscribe(): void {
    this.#sources?.close();
    this.#client.subscribe(cursorFiltersOf(this.#client.session));
  }

  /**
   * Closes the flow after its in-flight writes, which would otherwise be repeated. Then calls `then`.
   * @param milliseconds the longest wait; by default, enough for the current write and the prepared batch
   */
  finish(then: () => void, milliseconds: number = (2 * this.definition.timeout_seconds + 1) * 1000): void {
    const isWriting = this.#batches.inFlight > 0 && this.#update.state === "running";
    this.#pause.close();
    this.source?.pause();
    const timer = this.#dependencies.clock.after(milliseconds, () => this.#onIdle());
    this.#onIdle = () => {
      this.#onIdle = () => {};
      timer.cancel();
      this.close();
      then();
    };
    if (!isWriting) this.#onIdle();
  }

  /** Closes the flow immediately. Unwritten messages are redelivered later. */
  close(): void {
    this.#pause.close();
    this.#batches.close();
    this.skips.close();
    this.silence?.close();
    this.held.close();
    this.#deadLetters.close();
    this.#births?.close();
    this.#windows?.close();
    this.#windowTimer?.close();
    this.#sources?.close();
    this.source?.release();
    this.#client.close();
  }

  /** Returns the latest messages as a batch, and starts sampling for the next call. */
  takeRecent(): Uint8Array<ArrayBuffer> {
    return this.#recent.take();
  }

  /** Drops the samples, which may have messages of a deleted tenant. */
  clearRecent(): void {
    this.#recent.clear();
  }

  #receive(publication: Publication, number: number): void {
    const { wallTimeOf, suspects } = this.#dependencies;
    this.#recent.note(publication);
    this.#sources?.noteTopic(publication.topic.name);
    const arrived = wallTimeOf(publication.receivedAt);
    const treatment = suspects?.treatmentOf(this.definition.name, publication, arrived) ?? "normal";
    this.#batches.add(this.#expiringByWallClock(publication, arrived), number, arrived, treatment);
  }

  /** The flow thread counts expiry by the wall clock, which also shows the downtime that the store has not counted. */
  #expiringByWallClock(publication: Publication, arrived: number): Publication {
    if (publication.messageExpiryInterval < 0) return publication;
    const { clock } = this.#dependencies;
    const receivedAt = clock.now() - (clock.wallTime() - arrived);
    return publication.receivedAt - receivedAt < 1000 ? publication : withArrival(publication, receivedAt);
  }

  /** Sends batches that are full or due to the flow thread, while it has capacity. */
  #advance(): void {
    if (this.#isLoadingBirths || this.#windows?.isLoading === true) return;
    this.silence?.noteSuspension();
    const sink = this.#update.state === "running" ? "running" : "failing";
    while (!this.#pause.isPaused && !this.held.isFull && this.#batches.hasCapacity(sink)) {
      const time = this.#windowTimer?.take() ?? null;
      if (time !== null) {
        this.#batches.addCall();
        void this.#whenCommitted(() => this.#dependencies.closeWindows?.(time));
        continue;
      }
      const next = this.#batches.take(sink);
      if (next === null) return;
      const { bytes } = next;
      if (next.treatment === "poison") void this.#rejectPoison();
      else if (this.#sources === null && this.#windowTimer === null) this.#dependencies.send(bytes);
      else void this.#whenCommitted(() => this.#dependencies.send(bytes));
    }
  }

  async #rejectPoison(): Promise<void> {
    // The session may be in the middle of delivering the message.
    await nextTurn();
    const dead = [{ index: 0, reason: poisonReason }];
    this.done({ written: 0, filtered: 0, expired: [], dead, deadSummary: poisonReason });
  }

  /** Call before the oldest batch is acknowledged. */
  #reportToSuspects(): void {
    const { suspects, wallTimeOf } = this.#dependencies;
    const oldest = this.#client.message(0);
    if (this.#batches.treatment === "poison") suspects?.onDeadLetter(this.definition.name);
    else if (oldest !== null) suspects?.onCompleted(this.definition.name, wallTimeOf(oldest.receivedAt));
  }

  async #whenCommitted(send: () => void): Promise<void> {
    await Promise.all([this.#sources?.committed(), this.#windowTimer?.committed]);
    // The flow may have closed in the meantime.
    if (this.#batches.inFlight > 0) send();
  }

  #moveToDeadLetters(
    dead: readonly DeadMessage[],
    summary: string,
    messageAt: (index: number) => QueuedMessage | undefined,
  ): void {
    const stored = this.#rejected.store(dead, summary, messageAt);
    this.#pause.onRejected(dead.length, summary, stored === 0 ? null : this.#deadLetters.rejected);
  }
}
