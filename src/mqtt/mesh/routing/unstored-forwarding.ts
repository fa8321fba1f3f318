// Extends the tracking of unstored QoS 1 messages to other shards; see docs/internals/delivery.md.
import type { Loop } from "../../../foundation/base/mod.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { Router, Topic } from "../../router/mod.ts";
import { AckTracker, type Dispatcher, type UnstoredDelivery, type UnstoredPeers } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import type { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";

interface UnstoredForwardingDependencies {
  readonly links: ReadonlyMap<number, Link>;
  readonly dispatcher: Dispatcher;
  readonly router: Router;
  readonly loop: Loop;
}

/** A probe or message that another shard has not responded to. */
interface Request {
  readonly shard: number;
  readonly due: number;
  readonly tracker: AckTracker;
}

/** The question whether the stored subscribers of a topic are connected. */
interface Probe {
  readonly tracker: AckTracker;
  readonly settled: Promise<void>;
  /** A result is valid until the end of the turn that first uses it, or until the next tick. */
  isSpent: boolean;
}

/** Limits for a silent shard. A shard that runs detects its stalled subscribers earlier. */
const timeoutMilliseconds = { probe: 1000, message: 30_000 } as const;

/** Both sides of the probes and acknowledgements. The `Forwarder` and the `MeshReceiver` carry the messages. */
export class UnstoredForwarding implements UnstoredPeers {
  readonly #dependencies: UnstoredForwardingDependencies;
  readonly #local: UnstoredDelivery;
  readonly #requests = new Map<number, Request>();
  readonly #probes = new Map<TopicName, Probe>();
  readonly #waiting: { readonly lastId: number; readonly run: () => void }[] = [];
  #lastId = 0;

  constructor(dependencies: UnstoredForwardingDependencies) {
    this.#dependencies = dependencies;
    this.#local = dependencies.dispatcher.storeAdmission.unstored;
    dependencies.dispatcher.storeAdmission.extend(this);
  }

  get isIdle(): boolean {
    return this.#requests.size + this.#probes.size === 0;
  }

  probe(topic: Topic, shards: readonly number[]): Promise<void> | null {
    const { tracker, settled } = this.#probes.get(topic.name) ?? this.#startProbe(topic, shards);
    return tracker.state === "open" ? settled : null;
  }

  refuses({ name }: Topic): boolean {
    const probe = this.#probes.get(name);
    if (probe === undefined || probe.tracker.state === "open") return false;
    probe.isSpent = true;
    return probe.tracker.state === "failed";
  }

  #startProbe({ name, size }: Topic, shards: readonly number[]): Probe {
    const { promise, resolve } = Promise.withResolvers<void>();
    const probe = { tracker: new AckTracker(() => resolve()), settled: promise, isSpent: false };
    this.#probes.set(name, probe);
    for (const shard of shards) {
      // A tenant's prefix can make a name too long for the record.
      const writer = size > 0xffff ? undefined : this.#dependencies.links.get(shard)?.begin(Record.probe);
      if (writer === undefined) probe.tracker.settle("failed");
      writer?.number(this.request(shard, probe.tracker, "probe"));
      writer?.text(name);
    }
    probe.tracker.settle("confirmed");
    return probe;
  }

  /** Returns the tracker of a message that is being published without the store; null for any other message. */
  trackerOf(publication: Publication): AckTracker | null {
    return this.#local.publication === publication ? this.#local.tracker : null;
  }

  /** Makes the tracker wait for a shard. Returns the number of the request. */
  request(shard: number, tracker: AckTracker, kind: "probe" | "message"): number {
    tracker.expect();
    const due = this.#dependencies.loop.now() + timeoutMilliseconds[kind];
    this.#requests.set(++this.#lastId, { shard, due, tracker });
    return this.#lastId;
  }

  /** Calls `run` when all requests so far have their outcomes. */
  afterRequests(run: () => void): void {
    if (this.#requests.size === 0) run();
    else this.#waiting.push({ lastId: this.#lastId, run });
  }

  /** Handles a {@link Record.probe}. */
  probed(from: number, reader: BatchReader): void {
    const { router } = this.#dependencies;
    const id = reader.number();
    const accessTopic = reader.text() as TopicName;
    const { direct } = router.route(router.topics.findName(accessTopic));
    const sessions = this.#local.receiversOf({ accessTopic, queuedBytes: () => 0 }, { direct, shared: [] });
    this.#respond(from, id, sessions === null ? "failed" : "confirmed");
  }

  /** Calls `deliver` for another shard's message, unless a subscriber here needs the store. */
  receive(
    { from, id }: { readonly from: number; readonly id: number },
    publication: Publication,
    topic: Topic,
    deliver: () => void,
  ): void {
    const { direct } = this.#dependencies.router.route(topic);
    const sessions = this.#local.receiversOf(publication, { direct, shared: [] });
    if (sessions === null) return this.#respond(from, id, "failed");
    publication.durable = false;
    return this.#local.track(
      publication,
      sessions,
      new AckTracker(({ state }) => this.#respond(from, id, state)),
      deliver,
    );
  }

  #respond(to: number, id: number, outcome: AckTracker["state"]): void {
    const writer = this.#dependencies.links.get(to)?.begin(Record.outcome);
    writer?.number(id);
    writer?.byte(outcome === "confirmed" ? 1 : 0);
  }

  /** Handles a {@link Record.outcome}. */
  responded(reader: BatchReader): void {
    this.#settle(reader.number(), reader.byte() === 1 ? "confirmed" : "failed");
  }

  /** Handles the end of another shard. */
  gone(shard: number): void {
    for (const [id, request] of this.#requests) if (request.shard === shard) this.#settle(id, "failed");
  }

  endTurn(): void {
    if (this.#probes.size === 0) return;
    for (const [name, { isSpent }] of this.#probes) if (isSpent) this.#probes.delete(name);
  }

  onTick(): void {
    if (this.isIdle) return;
    const now = this.#dependencies.loop.now();
    for (const probe of this.#probes.values()) probe.isSpent = probe.tracker.state !== "open";
    for (const [id, { due }] of this.#requests) if (due <= now) this.#settle(id, "failed");
  }

  #settle(id: number, outcome: "confirmed" | "failed"): void {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    request?.tracker.settle(outcome);
    if (this.#waiting.length === 0) return;
    const [oldest = Infinity] = this.#requests.keys();
    while ((this.#waiting[0]?.lastId ?? Infinity) < oldest) this.#waiting.shift()?.run();
  }
}
