import type { HookRunner } from "../hooks/mod.ts";
import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import {
  RemoteInterest,
  type RemoteRoute,
  type Route,
  type Router,
  type CrossShardGroup,
  type Subscriber,
} from "../router/mod.ts";
import type { Clock, Loop, Timer } from "../../foundation/base/mod.ts";
import type { Dispatcher, GroupProgress, SessionClaims, SessionRegistry, Statistics } from "../session/mod.ts";
import {
  type Journal,
  type Publication,
  type RetainedStore,
  isSharedJournal,
  type ForwardedMessage,
} from "../../storage/store/mod.ts";
import { UnstoredForwarding } from "./routing/unstored-forwarding.ts";
import { Pacing } from "./routing/pacing.ts";
import { Reachability } from "./routing/reachability.ts";
import { Announcements } from "./routing/announcements.ts";
import { BacklogRecords } from "./backlog-records.ts";
import { BatchReader } from "./link/batch-reader.ts";
import { Calls } from "./calls.ts";
import { ClaimClock } from "./handoff/claim-clock.ts";
import { Claims } from "./handoff/claims.ts";
import { deliverLeft } from "./handoff/deliver-left.ts";
import { PauseGuard } from "./handoff/pause-guard.ts";
import { Peers } from "./handoff/peers.ts";
import { RouteConfirmations } from "./handoff/route-confirmations.ts";
import { UnswitchedSources } from "./handoff/unswitched-sources.ts";
import { WillOrder } from "./handoff/will-order.ts";
import type { Carrier, ShardEnd } from "./link/carrier.ts";
import { BackPressure } from "./link/back-pressure.ts";
import { BatchSender } from "./link/batch-sender.ts";
import type { Link } from "./link/link.ts";
import type { Mesh } from "./mesh.ts";
import { MeshClock } from "./mesh-clock.ts";
import { MessageReader } from "./routing/message-record.ts";
import { MessageSource } from "./routing/message-source.ts";
import { LimitUpdates } from "./limit-updates.ts";
import { Record } from "./link/record.ts";
import { RetainedReplication } from "./retained/retained-replication.ts";
import { DurableForwarding } from "./routing/durable-forwarding.ts";
import { Forwarder } from "./routing/forwarder.ts";
import { MeshReceiver } from "./routing/mesh-receiver.ts";
import { Receipts } from "./routing/receipts.ts";
import { ReorderBuffers } from "./routing/reorder-buffers.ts";

/** Dependencies of a {@link BatchMesh}. */
export interface MeshDependencies {
  readonly carrier: Carrier;
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly retained: RetainedStore;
  readonly sessions: SessionRegistry;
  readonly journal: Journal;
  /** Bytes that may be in transit to one other shard. */
  readonly waitingBytesMax: number;
  readonly statistics: Statistics;
  readonly hooks: HookRunner;
  readonly loop: Loop;
  readonly clock: Clock;
}

/** Larger batches are sent before the turn ends. */
const batchBytesMax = 1024 * 1024;

/** How long a shard counts as new after it became ready. Longer than the spread with which nodes learn of a crash. */
const newMilliseconds = 5000;

/**
 * The mesh over a {@link Carrier}. Sends each other shard one batch of records per turn, and passes the records that it
 * receives on to the classes that handle them.
 */
export class BatchMesh implements Mesh {
  readonly #carrier: Carrier;
  readonly #sender: BatchSender;
  readonly #dependencies: MeshDependencies;
  readonly #clock: MeshClock;
  readonly #claimClock: ClaimClock;
  readonly #interest: RemoteInterest;
  readonly #links = new Map<number, Link>();
  readonly #messages: MessageReader;
  readonly #source: MessageSource;
  readonly #retained: RetainedReplication;
  readonly #claims: Claims;
  readonly #confirmations: RouteConfirmations;
  readonly #unswitched = new UnswitchedSources();
  readonly #pauses: PauseGuard;
  readonly #wills: WillOrder;
  readonly #backlogs: BacklogRecords;
  readonly calls: Calls;
  /** Sends messages through the shared store; null if the shards do not share one. */
  readonly forwarding: DurableForwarding | null;
  readonly limitUpdates: LimitUpdates;
  readonly #announcements: Announcements;
  readonly #reachability: Reachability;
  readonly #pacing: Pacing;
  readonly #backPressure: BackPressure;
  readonly #forwarder: Forwarder;
  readonly #receiver: MeshReceiver;
  readonly #receipts: Receipts;
  readonly #unstored: UnstoredForwarding;
  readonly #buffers: ReorderBuffers;
  /** Shards that were stuck and have missed changes of retained messages. */
  readonly #lagging = new Set<number>();
  /** All announced filters, for shards that join later. */
  readonly #announced = new Set<TopicFilter>();
  /** Announced filters with persistent subscribers. */
  readonly #persistent = new Set<TopicFilter>();
  /** Crashed shards that have not been replaced yet. */
  readonly #missing = new Set<number>();
  /** Other shards that have restored their slots. */
  readonly #restored = new Set<number>();
  /** True once this shard has restored its slot. */
  #ready = false;
  /** Resolves when every slot has had a ready shard; null afterwards. */
  #allReady: PromiseWithResolvers<void> | null = Promise.withResolvers<void>();
  readonly #changedGroups = new Set<CrossShardGroup>();
  /** Starts a turn that sends the coalesced batches; null if no batch is being held back. */
  #coalescing: Timer | null = null;

  /** Wires up the components and connects to the other shards. Must run before the first subscription. */
  constructor(dependencies: MeshDependencies) {
    const { carrier, router, dispatcher, retained, loop } = dependencies;
    const { now, after } = loop;
    this.#dependencies = dependencies;
    this.#carrier = carrier;
    this.#clock = new MeshClock(carrier.shard);
    this.#claimClock = new ClaimClock(carrier.shard, loop.wallTime);
    this.#messages = new MessageReader(router.topics);
    this.#interest = new RemoteInterest(
      this,
      (filter) => router.bump(filter),
      (group) => router.onGroupChanged?.(group, "remote"),
    );
    this.#source = new MessageSource(carrier.shard);
    const announceGroups = (): void => this.#announceGroups();
    this.#announcements = new Announcements({ links: this.#links, clock: this.#clock, after, announceGroups });
    this.#reachability = new Reachability({ ...dependencies, links: this.#links });
    this.limitUpdates = new LimitUpdates(this.#links);
    this.calls = new Calls({ links: this.#links, after });
    const onControl = (entry: ForwardedMessage): void => this.#claims.take(entry);
    const buffers = new ReorderBuffers({ ...dependencies, links: this.#links, logger: dependencies.hooks.logger });
    this.#buffers = buffers;
    const forwardingDependencies = {
      router,
      dispatcher,
      interest: this.#interest,
      source: this.#source,
      shard: carrier.shard,
      buffers,
      onControl,
      pendingShards: () => this.pendingShards(),
    };
    const journal = isSharedJournal(dependencies.journal) ? dependencies.journal : null;
    this.forwarding = journal === null ? null : new DurableForwarding({ ...forwardingDependencies, journal });
    this.#retained = new RetainedReplication({
      retained,
      journal,
      levels: dispatcher.levels,
      links: this.#links,
      announcements: this.#announcements,
      meshClock: this.#clock,
      time: () => (carrier.isDistributed ? loop.wallTime() : dependencies.clock.now()),
      loop,
      sendIfLarge: (link) => this.#sendIfLarge(link),
    });
    if (journal !== null) {
      // Nothing that passes through the store may overtake an earlier batch.
      journal.onSubmit = () => this.#sendAll();
      journal.onForwardedPage = () => carrier.takeArrived();
    }
    const { waitingBytesMax, statistics, hooks } = dependencies;
    this.#backPressure = new BackPressure({ carrier, links: this.#links, waitingBytesMax, statistics, hooks, now });
    const [forwarding, reachability] = [this.forwarding, this.#reachability];
    const peers = new Peers({ shard: carrier.shard, links: this.#links, restored: this.#restored, forwarding });
    const ofLinks = { links: this.#links, journal: dependencies.journal, forwarding, shard: carrier.shard, loop };
    this.#receipts = new Receipts({ ...ofLinks, restored: this.#restored, clock: this.#clock, reachability });
    this.#backlogs = new BacklogRecords(this.#links, dependencies.sessions.groups.backlogs);
    this.#unstored = new UnstoredForwarding({ ...ofLinks, dispatcher, router });
    const ofClaims = { ...ofLinks, unstored: this.#unstored, peers, receipts: this.#receipts, buffers };
    this.#confirmations = new RouteConfirmations(ofClaims);
    this.#pauses = new PauseGuard({ loop, roundTrip: () => this.#announcements.roundTrip() });
    this.#wills = new WillOrder({
      ...ofClaims,
      sessions: dependencies.sessions,
      announcements: this.#announcements,
      reachability,
      retained: this.#retained,
      pauses: this.#pauses,
    });
    if (journal !== null) journal.onConflict = (...conflict) => this.#claims.conflict(...conflict);
    const backPressure = this.#backPressure;
    this.#sender = new BatchSender({ carrier, links: this.#links, clock: this.#clock, backPressure, loop });
    this.#pacing = new Pacing({ ...dependencies, sender: this.#sender, reachability });
    this.#claims = new Claims({
      ...ofClaims,
      confirmations: this.#confirmations,
      unswitched: this.#unswitched,
      pauses: this.#pauses,
      wills: this.#wills,
      pendingShards: () => this.pendingShards(),
      isDistributed: () => carrier.isDistributed,
      sessions: dependencies.sessions,
      dispatcher,
      router,
      source: this.#source,
      clock: this.#claimClock,
      messages: this.#messages,
      statistics,
      hooks,
      announceGroups,
    });
    this.#forwarder = new Forwarder({
      ...ofClaims,
      retained: this.#retained,
      backPressure,
      pacing: this.#pacing,
      router,
      sendIfLarge: (link) => this.#sendIfLarge(link),
      onLagging: (shard) => this.#lagging.add(shard),
    });
    this.#receiver = new MeshReceiver({
      ...ofClaims,
      messages: this.#messages,
      source: this.#source,
      retained,
      replication: this.#retained,
      wills: this.#wills,
      unswitched: this.#unswitched,
      interest: this.#interest,
      router,
      dispatcher,
    });
    this.#attach(dependencies);
  }

  /** Connects the shard's components and the carrier to this mesh. */
  #attach({ carrier, router, dispatcher, sessions }: MeshDependencies): void {
    router.remote = this.#interest;
    dispatcher.extend(this);
    sessions.groups.backlogs.extend(this, this.#backlogs);
    sessions.wills.extend(this.#wills);
    for (const shard of carrier.others) this.#joined(shard);
    carrier.onBatch = (from, batch) => this.#receive(from, batch);
    carrier.onJoined = (shard) => this.#joined(shard);
    carrier.onGone = (shard, end) => this.#gone(shard, end);
    // A node that was evicted just before this shard started is not among the others, but may still be running.
    if (carrier.isDistributed) this.#announcements.evicted();
  }

  get shard(): number {
    return this.#carrier.shard;
  }

  /** True if every slot has a ready shard, so that every stored session has an owner that can respond. */
  get #allShardsReady(): boolean {
    // A new shard does not know about earlier crashes, so it needs a `ready` record from every other slot.
    return (
      this.forwarding === null || (this.#missing.size === 0 && this.#restored.size >= this.forwarding.indexCount - 1)
    );
  }

  readonly tick = (): number => this.#clock.tick();

  claim(...claim: Parameters<SessionClaims["claim"]>): void {
    this.#claims.claim(...claim);
  }

  readonly deliverLeft: typeof deliverLeft = deliverLeft;

  resumeHandoff(request: ForwardedMessage): Subscriber {
    return this.#claims.resume(request);
  }

  caughtUp(): Promise<void> | null {
    return this.#pauses.caughtUp();
  }

  drain(): boolean {
    return this.#claims.drain();
  }

  confirmed(): Promise<void> | null {
    return this.#announcements.confirmed();
  }

  readonly timestamp: SessionClaims["timestamp"] = () => this.#claimClock.tick();

  readonly reachable: SessionClaims["reachable"] = (topic) => this.#reachability.reachable(topic);

  readonly mustPace: SessionClaims["mustPace"] = (message, size, topic) => this.#pacing.mustPace(message, size, topic);

  readonly pace: SessionClaims["pace"] = (...given) => this.#pacing.pace(...given);

  propagated(): Promise<void> | null {
    return this.#announcements.propagated();
  }

  drained(clientId: string): Promise<void> | null {
    return this.#forwarder.drained(clientId) ?? this.#backPressure.drained();
  }

  delivered(): Promise<void> {
    return new Promise((resolve) => this.#buffers.afterWaiting(resolve));
  }

  pendingShards(): Promise<void> | null {
    this.#checkAllReady();
    return this.#allReady === null ? null : this.#allReady.promise;
  }

  /** Resolves only once: if a shard crashes later, this shard remembers the subscriptions of its sessions. */
  #checkAllReady(): void {
    if (this.#allReady === null) return;
    // The number of slots is unknown until this shard has read the store.
    if (this.forwarding !== null && !(this.#ready && this.#allShardsReady)) return;
    this.#allReady.resolve();
    this.#allReady = null;
    this.#dependencies.loop.wake();
  }

  followRetained(): Promise<void> {
    return this.#retained.follow();
  }

  async met(): Promise<void> {
    // Wait without a timeout: a late record from a slow shard could assign this slot a session that it has not
    // restored.
    if (this.forwarding !== null) return this.#announcements.askWithoutTimeout();
    this.#announcements.ask();
    await this.#announcements.propagated();
  }

  get indexCount(): number | null {
    return this.forwarding !== null && this.#ready ? this.forwarding.indexCount : null;
  }

  ready(left: readonly ForwardedMessage[]): void {
    this.#ready = true;
    for (const shard of this.#restored) this.forwarding?.met(shard);
    this.#buffers.start();
    this.forwarding?.begin(left);
    for (const link of this.#links.values()) link.begin(Record.ready);
    for (const shard of this.#restored) this.#claims.ready(shard);
    this.#checkAllReady();
  }

  announcePersistent(filter: TopicFilter): void {
    if (this.forwarding === null || this.#persistent.has(filter)) return;
    this.#persistent.add(filter);
    this.#announcements.changed();
    for (const link of this.#links.values()) link.filter(Record.persistent, filter);
  }

  announce(filter: TopicFilter): void {
    this.#announced.add(filter);
    this.#announcements.changed();
    for (const link of this.#links.values()) link.filter(Record.announce, filter);
  }

  withdraw(filter: TopicFilter): void {
    this.#announced.delete(filter);
    this.#persistent.delete(filter);
    for (const link of this.#links.values()) link.filter(Record.withdraw, filter);
  }

  readonly onChanged = (group: CrossShardGroup): void => {
    this.#changedGroups.add(group);
    this.#announcements.changed();
    this.#dependencies.loop.wake();
  };

  forward(publication: Publication, route: RemoteRoute): void {
    this.#forwarder.forward(publication, route);
  }

  forwardEvent(event: Publication, route: Route): boolean {
    return this.#forwarder.forwardEvent(event, route);
  }

  handOn(publication: Publication, shard: number, group: CrossShardGroup, progress: GroupProgress): void {
    this.#forwarder.handOn(publication, shard, group, progress);
  }

  retained(publication: Publication, previous: Publication | null): void {
    const { sessions, retained } = this.#dependencies;
    const will = sessions.wills.willOf(publication);
    const timestamp = this.#retained.changed(publication, previous, will);
    if (will === null && publication.durable) this.#wills.fence(publication.publisherId);
    retained.undelivered.overtakenBy(publication);
    this.#forwarder.retained(publication, timestamp);
  }

  endTurn(): void {
    this.#wills.endTurn();
    this.#unstored.endTurn();
    this.#pacing.endTurn();
    this.#announceGroups();
    const { loop } = this.#dependencies;
    for (const link of this.#links.values()) {
      if (!link.begun) continue;
      if (link.waits(loop.now())) this.#sendLater();
      else this.#sender.send(link);
    }
    this.#backPressure.update();
  }

  #sendAll(): void {
    for (const link of this.#links.values()) if (link.begun) this.#sender.send(link);
  }

  /** Schedules a turn in one millisecond, even if the shard is otherwise idle. */
  #sendLater(): void {
    const { loop } = this.#dependencies;
    if (this.#coalescing !== null) return;
    this.#coalescing = loop.after(1, () => {
      this.#coalescing = null;
      loop.wake();
    });
  }

  /** Sends all retained messages to shards that were stuck and have recovered. */
  #catchUp(): void {
    for (const shard of this.#lagging) {
      const link = this.#links.get(shard);
      if (link !== undefined && this.#backPressure.isStuck(shard)) continue;
      this.#lagging.delete(shard);
      if (link !== undefined) this.#retained.sendAll(link);
    }
  }

  #announceGroups(): void {
    for (const group of this.#changedGroups) for (const link of this.#links.values()) link.group(group);
    this.#changedGroups.clear();
  }

  get isIdle(): boolean {
    if (this.#carrier.isDistributed || this.#lagging.size > 0 || !this.#unstored.isIdle) return false;
    return this.#backPressure.isIdle && this.#retained.isIdle && this.#receipts.isIdle && this.#buffers.isIdle;
  }

  onTick(): void {
    this.#backPressure.update();
    if (this.#lagging.size > 0) this.#catchUp();
    if (this.#carrier.isDistributed) {
      this.#pauses.onTick();
      this.#reachability.onTick();
      this.#sendClock();
    }
    this.#retained.onTick();
    this.#receipts.onTick();
    this.#unstored.onTick();
    this.#buffers.onTick();
  }

  #sendClock(): void {
    const timestamp = this.#claimClock.heartbeat();
    for (const link of this.#links.values()) link.begin(Record.clock).number(timestamp);
  }

  #sendIfLarge(link: Link): void {
    if (link.size <= batchBytesMax) return;
    this.#sender.send(link);
    this.#pacing.update();
  }

  #joined(shard: number): void {
    const link = this.#sender.open(shard);
    this.#buffers.joined(shard);
    this.#links.set(shard, link);
    this.#pacing.joined(link);
    this.#reachability.joined();
    // Always send a batch, so that the other shard's clock catches up with this one's.
    link.begin(null);
    this.#backlogs.joined(link);
    for (const filter of this.#announced) link.filter(Record.announce, filter);
    for (const filter of this.#persistent) link.filter(Record.persistent, filter);
    for (const group of this.#interest.groups()) if (group.hasOwn) link.group(group);
    if (this.#ready) link.begin(Record.ready);
    this.limitUpdates.receiver?.joined();
    this.#retained.joined(link);
    this.#wills.joined(shard);
  }

  #gone(shard: number, end?: ShardEnd): void {
    this.#retained.gone(shard);
    const link = this.#links.get(shard);
    if (link !== undefined) this.#sender.close(link);
    this.#links.delete(shard);
    this.#restored.delete(shard);
    if (this.forwarding === null) {
      this.#interest.forget(shard);
    } else {
      this.#interest.pause(shard);
      this.#missing.add(shard);
    }
    if (this.#carrier.isDistributed) this.#syncNewShards();
    this.#unswitched.gone(shard);
    this.#pauses.gone(shard);
    this.#wills.gone(shard);
    this.#claims.gone(shard);
    this.#backlogs.gone(shard);
    this.calls.gone(shard);
    this.limitUpdates.receiver?.gone(shard);
    this.#receipts.gone(shard);
    this.#unstored.gone(shard);
    this.#pacing.gone(shard);
    if (end === "evicted") this.#announcements.evicted();
    this.#reachability.gone(shard);
    this.#announcements.gone(shard);
    this.#backPressure.update();
    // The outcome of interrupted handoffs is recorded at the end of the turn.
    this.#dependencies.loop.wake();
  }

  /**
   * Resends retained messages to new shards. A dead shard may not have known them, and then sent them no changes.
   */
  #syncNewShards(): void {
    const since = this.#dependencies.loop.now() - newMilliseconds;
    for (const link of this.#links.values()) if (link.readyAt > since) this.#retained.sendAll(link);
  }

  /** Handles a shard that has restored its slot, and thereby replaces any crashed shard in that slot. */
  #isReady(shard: number): void {
    const { forwarding } = this;
    if (forwarding === null) return;
    this.#restored.add(shard);
    forwarding.met(shard);
    for (const missing of this.#missing) {
      if (forwarding.shardIndexOf(missing) !== forwarding.shardIndexOf(shard)) continue;
      this.#missing.delete(missing);
      this.#interest.forget(missing);
    }
    forwarding.resume(shard);
    this.#confirmations.ready(shard);
    if (this.#ready) this.#claims.ready(shard);
    this.#checkAllReady();
  }

  /** Handles a request for an echo, which is a receipt if it follows an inbox entry. */
  #asked(link: Link, timestamp: number, after: number): void {
    const run = (): void => this.#echo(link, timestamp);
    if (this.#buffers.of(link.shard)?.mustWait(after, null) !== true) run();
    else this.#buffers.add(link.shard, { after, publisherId: null, bytes: 0, run });
  }

  #echoed(link: Link, timestamp: number): void {
    if (!this.#receipts.echoed(timestamp)) this.#announcements.echoed(link.shard, timestamp);
  }

  #echo(link: Link, timestamp: number): void {
    const echo = (): void => link.begin(Record.echo).number(timestamp);
    // A replacement shard reads the store next, so first commit the outcome of its predecessor's handoffs.
    if (this.forwarding === null || this.#restored.has(link.shard)) echo();
    else void this.#dependencies.journal.settled().then(echo);
  }

  #receive(from: number, batch: Uint8Array<ArrayBuffer>): void {
    const link = this.#links.get(from);
    if (link === undefined) return;
    if (this.#carrier.isDistributed && this.#carrier.isRemote(from)) this.#pauses.heard(from);
    const reader = new BatchReader(batch, link.staged);
    link.heardUpTo = reader.number();
    this.#clock.saw(link.heardUpTo);
    let hasOnlyMessages = true;
    while (!reader.done) {
      let record = reader.byte() as Record;
      let after = 0;
      if (record === Record.after) {
        reader.skip(2);
        after = reader.number();
        record = reader.byte() as Record;
      }
      hasOnlyMessages &&= record === Record.forward || record === Record.payloadPart;
      this.#record(record, link, reader, after);
    }
    // Messages are copied if they are kept, so the buffer can be reused. Other records may keep views into the batch.
    if (hasOnlyMessages) this.#sender.spare.giveBack(batch.buffer);
    this.#dependencies.loop.wake();
  }

  /** Handles the next record of a batch. @param after see {@link Record.after}; 0 if there was none */
  #record(record: Record, link: Link, reader: BatchReader, after: number): void {
    switch (record) {
      case Record.announce:
        return this.#interest.announced(link.shard, reader.text() as TopicFilter);
      case Record.persistent:
        return this.#interest.announcedPersistent(link.shard, reader.text() as TopicFilter);
      case Record.ready:
        // A peer that was ready before this shard does not count as newly started.
        link.readyAt = this.#ready ? this.#dependencies.loop.now() : -Infinity;
        return this.#isReady(link.shard);
      case Record.withdraw:
        return this.#interest.withdrawn(link.shard, reader.text() as TopicFilter);
      case Record.group:
        return this.#placed(link.shard, reader);
      case Record.backlogSupport:
      case Record.backlogStatus:
      case Record.backlogRequest:
        return this.#backlogs.receive(record, link.shard, reader);
      case Record.forward:
        return this.#receiver.forwarded(link.shard, reader, after);
      case Record.handOn:
        return this.#receiver.handedOn(link.shard, reader, after);
      case Record.retained:
        return this.#receiver.retained(link.shard, reader, after);
      case Record.unstored:
        return this.#receiver.unstored(link.shard, reader, after);
      case Record.payloadPart:
        return link.staged.addPart(reader.number(), reader.word(), reader.data());
      case Record.payloadEnd:
        return link.staged.release(reader.number());
      case Record.probe:
        return this.#unstored.probed(link.shard, reader);
      case Record.outcome:
        return this.#unstored.responded(reader);
      case Record.held:
        return this.#held(reader);
      case Record.retainedVersion:
        return this.#retained.saw(reader.number());
      case Record.ask:
        return this.#asked(link, reader.number(), after);
      case Record.echo:
        return this.#echoed(link, reader.number());
      case Record.question:
        return this.calls.asked(link, reader);
      case Record.limitUpdates:
        return this.limitUpdates.receive(link, reader);
      case Record.clock:
        return this.#claimClock.saw(reader.number());
      case Record.reply:
        return this.calls.answered(reader);
      case Record.confirm:
        return this.#confirmations.asked(link, reader.number());
      case Record.confirmed:
        return this.#confirmations.confirmed(link.shard, reader.number());
      default:
        return this.#claims.receive(record, link.shard, reader);
    }
  }

  #placed(shard: number, reader: BatchReader): void {
    const filter = reader.text() as TopicFilter;
    const shareName = reader.text();
    const group = reader.word();
    const online = reader.word();
    const offline = reader.word();
    const since = reader.number();
    this.#interest.placed(shard, { filter, shareName }, { group, online, offline, since });
  }

  #held(reader: BatchReader): void {
    const version = reader.number();
    this.#messages.read(reader, this.#dependencies.loop.now());
    this.#retained.held(this.#messages.publication, version);
  }
}
