// Extends the tracking of unstored QoS 1 messages to other shards; see docs/internals/delivery.md.
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";
import { AckTracker, hypotheticalPublication, type UnstoredDelivery, type UnstoredPeers } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import type { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";
import type { Mesh } from "../mesh.ts";
import type { BatchWriter } from "../link/batch-writer.ts";
import { timeouts } from "../timing.ts";

/** The question whether the stored subscribers of a topic are connected. */
interface Probe {
  readonly tracker: AckTracker;
  readonly settled: Promise<void>;
  /** A result is valid until the end of the turn that first uses it, or until the next tick. */
  isSpent: boolean;
}

/** Limits for a silent shard. A shard that runs detects its stalled subscribers earlier. */
const timeoutMilliseconds = { probe: timeouts.response, unstored: 10 * timeouts.progress } as const;

/** Both sides of the probes and acknowledgements. The `Forwarder` and the `MeshReceiver` carry the messages. */
export class UnstoredForwarding implements UnstoredPeers {
  readonly #mesh: Mesh;
  readonly #local: UnstoredDelivery;
  readonly #probes = new Map<TopicName, Probe>();
  #settled = Promise.resolve();
  /** The number of requests without an outcome. */
  #open = 0;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
    this.#local = mesh.dispatcher.storeAdmission.unstored;
    mesh.dispatcher.storeAdmission.extend(this);
  }

  get isIdle(): boolean {
    return this.#probes.size === 0;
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
      const link = size > 0xffff ? undefined : this.#mesh.links.get(shard);
      if (link === undefined) probe.tracker.settle("failed");
      else this.request(link, probe.tracker, "probe").text(name);
    }
    probe.tracker.settle("confirmed");
    return probe;
  }

  /** Returns the tracker of a message that is being published without the store; null for any other message. */
  trackerOf(publication: Publication): AckTracker | null {
    return this.#local.publication === publication ? this.#local.tracker : null;
  }

  /** Begins a record, and makes the tracker wait for its outcome. */
  request(link: Link, tracker: AckTracker, record: "probe" | "unstored"): BatchWriter {
    const { calls, loop } = this.#mesh;
    tracker.expect();
    this.#open++;
    const reply = calls.request(link, (id) => link.begin(Record[record]).number(id), timeoutMilliseconds[record]);
    const settled = reply.then((outcome) => {
      loop.wake();
      this.#open--;
      tracker.settle(outcome === null ? "failed" : "confirmed");
    });
    this.#settled = this.#settled.then(() => settled);
    return link.writer;
  }

  /** Resolves when the other shards have judged all requests so far. An outcome can take as long as a subscriber. */
  async judged(): Promise<void> {
    if (this.#open > 0) await Promise.race([this.#settled, this.#mesh.receipts.withoutTimeout()]);
  }

  /** Handles a {@link Record.probe}. */
  probed(from: number, reader: BatchReader): void {
    const { router, dispatcher, loop } = this.#mesh;
    const id = reader.number();
    const topic = router.topics.findName(reader.text() as TopicName);
    const outline = hypotheticalPublication(topic, { qos: 1, retain: false, publisherId: "", receivedAt: loop.now() });
    this.#respond(
      from,
      id,
      dispatcher.verdicts.judgeUnstored(outline, topic).kind === "refused" ? "failed" : "confirmed",
    );
  }

  /** Calls `deliver` for another shard's message, unless a subscriber here needs the store. */
  receive(
    { from, id }: { readonly from: number; readonly id: number },
    publication: Publication,
    topic: Topic,
    deliver: () => void,
  ): void {
    const verdict = this.#mesh.dispatcher.verdicts.judgeUnstored(publication, topic);
    if (verdict.kind === "refused") return this.#respond(from, id, "failed");
    publication.durable = false;
    return this.#local.track(
      publication,
      verdict.kind === "unstored" ? verdict.holders : [],
      new AckTracker(({ state }) => this.#respond(from, id, state)),
      deliver,
    );
  }

  #respond(to: number, id: number, outcome: AckTracker["state"]): void {
    const writer = this.#mesh.links.get(to)?.begin(Record.outcome);
    writer?.number(id);
    writer?.byte(outcome === "confirmed" ? 1 : 0);
  }

  endTurn(): void {
    if (this.#probes.size === 0) return;
    for (const [name, { isSpent }] of this.#probes) if (isSpent) this.#probes.delete(name);
  }

  onTick(): void {
    for (const probe of this.#probes.values()) probe.isSpent = probe.tracker.state !== "open";
    if (!this.isIdle) this.#mesh.loop.wake();
  }
}
