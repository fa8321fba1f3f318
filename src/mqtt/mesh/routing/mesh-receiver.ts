import type { Loop } from "../../../foundation/base/mod.ts";
import type { RemoteInterest, Router, Topic } from "../../router/mod.ts";
import type { Dispatcher, GroupProgress } from "../../session/mod.ts";
import type { Journal, Publication, RetainedStore } from "../../../storage/store/mod.ts";
import type { UnstoredForwarding } from "./unstored-forwarding.ts";
import type { UnswitchedSources } from "../handoff/unswitched-sources.ts";
import type { WillOrder } from "../handoff/will-order.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import type { RetainedReplication } from "../retained/retained-replication.ts";
import type { DurableForwarding } from "./durable-forwarding.ts";
import { readGroupProgress } from "./group-progress-record.ts";
import type { MessageReader } from "./message-record.ts";
import type { MessageSource } from "./message-source.ts";
import type { ReorderBuffer } from "./reorder-buffer.ts";
import type { ReorderBuffers } from "./reorder-buffers.ts";

/** Dependencies of a {@link MeshReceiver}. */
export interface MeshReceiverDependencies {
  readonly shard: number;
  readonly buffers: ReorderBuffers;
  readonly unstored: UnstoredForwarding;
  readonly messages: MessageReader;
  readonly source: MessageSource;
  readonly forwarding: DurableForwarding | null;
  readonly retained: RetainedStore;
  readonly replication: RetainedReplication;
  readonly wills: WillOrder;
  readonly unswitched: UnswitchedSources;
  readonly interest: RemoteInterest;
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly journal: Journal;
  readonly loop: Loop;
}

/** All subscribers, for a message whose sender waits for their acknowledgements. */
interface UnstoredTarget {
  readonly from: number;
  readonly id: number;
}

/** The receivers of a message: all subscribers, none because its inbox entry serves them, or a group's member. */
type Target = "subscribers" | "none" | UnstoredTarget | { readonly group: number; readonly progress: GroupProgress };

/**
 * Delivers the messages that the `Forwarder` of another shard has sent over the mesh. In each method, `after` is the
 * inbox entry that the record follows, or 0.
 */
export class MeshReceiver {
  readonly #dependencies: MeshReceiverDependencies;

  constructor(dependencies: MeshReceiverDependencies) {
    this.#dependencies = dependencies;
  }

  /** Handles a `forward` record. */
  forwarded(from: number, reader: BatchReader, after: number): void {
    const { messages, wills, loop } = this.#dependencies;
    const topic = messages.read(reader, loop.now());
    if (wills.isOutdatedMessage(from, messages.publication)) return;
    if (this.#mustWait(from, after)) this.#deliverLater(from, after, "subscribers", "message");
    else this.#deliver(from, messages.publication, topic, "subscribers");
  }

  /** Handles an `unstored` record. */
  unstored(from: number, reader: BatchReader, after: number): void {
    const { messages, loop } = this.#dependencies;
    const target = { from, id: reader.number() };
    const topic = messages.read(reader, loop.now());
    if (this.#mustWait(from, after)) this.#deliverLater(from, after, target, "message");
    else this.#deliver(from, messages.publication, topic, target);
  }

  /** Handles a `handOn` record. */
  handedOn(from: number, reader: BatchReader, after: number): void {
    const { messages, loop } = this.#dependencies;
    const target = { group: reader.word(), progress: readGroupProgress(reader) };
    const topic = messages.read(reader, loop.now());
    if (this.#mustWait(from, after)) this.#deliverLater(from, after, target, "message");
    else this.#deliver(from, messages.publication, topic, target);
  }

  /** Handles a `retained` record. The change applies at once, but new subscribers get it only after its delivery. */
  retained(from: number, reader: BatchReader, after: number): void {
    const { forwarding, shard, messages, retained, replication, wills, loop } = this.#dependencies;
    const { publication } = messages;
    let isInInbox = false;
    // A listed shard may be this shard's predecessor in its slot.
    for (let left = reader.short(); left > 0; left--) {
      const listed = reader.short();
      isInInbox ||= forwarding !== null && forwarding.shardIndexOf(listed) === forwarding.shardIndexOf(shard);
    }
    const topic = messages.read(reader, loop.now());
    const target = isInInbox || wills.isOutdatedMessage(from, publication) ? "none" : "subscribers";
    const mustWait = this.#mustWait(from, after);
    if (mustWait) retained.undelivered.add(topic.name);
    else retained.undelivered.overtakenBy(publication);
    replication.receive(publication, reader);
    if (mustWait) this.#deliverLater(from, after, target, "change");
    else this.#deliver(from, publication, topic, target);
  }

  #mustWait(from: number, after: number): boolean {
    const { buffers, messages } = this.#dependencies;
    return (buffers.of(from) as ReorderBuffer).mustWait(after, messages.publication.publisherId);
  }

  #deliverLater(from: number, after: number, target: Target, kind: "message" | "change"): void {
    const { buffers, messages, source, router, retained } = this.#dependencies;
    const { position } = buffers.of(from) as ReorderBuffer;
    const kept = messages.publication.keep();
    const run = (): void => {
      if (kind === "change") retained.undelivered.delivered(kept);
      if (target === "none") return;
      const topic = router.topics.findName(kept.topic.name);
      if (kept.retain) topic.wasRetained = true;
      source.position = position;
      this.#deliver(from, kept, topic, target);
      source.position = null;
    };
    buffers.add(from, { after, publisherId: kept.publisherId, bytes: kept.keptBytes, run });
  }

  #deliver(from: number, publication: Publication, topic: Topic, target: Target): void {
    if (target === "none") return;
    const { dispatcher, journal, interest } = this.#dependencies;
    // Mesh messages carry no durability guarantee, so they are not recorded while the store's backlog is full.
    publication.durable = dispatcher.levels.isDurable(topic) && journal.admit("buffer") === "admitted";
    if (target === "subscribers") this.#deliverToSubscribers(from, publication, topic);
    else if ("id" in target) this.#deliverUnstored(publication, topic, target);
    else dispatcher.deliverHandedOn(publication, interest.recentGroup(target.group), target.progress);
  }

  #deliverUnstored(publication: Publication, topic: Topic, target: UnstoredTarget): void {
    const deliver = (): void => this.#deliverToSubscribers(target.from, publication, topic);
    this.#dependencies.unstored.receive(target, publication, topic, deliver);
  }

  #deliverToSubscribers(from: number, publication: Publication, topic: Topic): void {
    const { dispatcher, source, unswitched, shard } = this.#dependencies;
    source.shard = from;
    if (unswitched.has(from)) this.#deliverToSwitched(publication, topic);
    else dispatcher.deliverForwarded(publication, topic);
    source.shard = shard;
  }

  /** A method of its own, because its closure would make every delivery allocate. */
  #deliverToSwitched(publication: Publication, topic: Topic): void {
    const { dispatcher, unswitched, source } = this.#dependencies;
    dispatcher.deliverTo(publication, topic, ({ clientId }) => !unswitched.excludes(source, clientId));
  }
}
