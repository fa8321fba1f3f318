import type { Topic } from "../../router/mod.ts";
import { type GroupProgress, Session } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import { storeSource } from "./durable-forwarding.ts";
import { readGroupProgress } from "./group-progress-record.ts";
import type { ReorderBuffer } from "./reorder-buffer.ts";
import type { Mesh } from "../mesh.ts";
import { Record } from "../link/record.ts";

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
  readonly #mesh: Mesh;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** Handles a `forward`, `unstored` or `handOn` record. */
  message(record: Record, from: number, reader: BatchReader, after: number): void {
    const { messages, wills, loop, source } = this.#mesh;
    let target: Target = "subscribers";
    if (record === Record.unstored) target = { from, id: reader.number() };
    else if (record === Record.handOn) target = { group: reader.word(), progress: readGroupProgress(reader) };
    const topic = messages.read(reader, loop.now());
    if (record === Record.forward && wills.isOutdatedMessage(from, messages.publication)) return;
    source.setEntry(from, after);
    if (this.#mustWait(from, after)) this.#deliverLater(from, after, target, null);
    else this.#deliver(from, messages.publication, topic, target);
  }

  /** Handles a `retained` record. The change applies at once, but new subscribers get it only after its delivery. */
  retained(from: number, reader: BatchReader, after: number): void {
    const { forwarding, shard, messages, retained, replication, wills, loop, source } = this.#mesh;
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
    if (mustWait) retained.undelivered.add(topic);
    else retained.undelivered.overtakenBy(topic, publication);
    replication.receive(publication, topic, reader);
    source.setEntry(from, after);
    if (mustWait) this.#deliverLater(from, after, target, topic);
    else this.#deliver(from, publication, topic, target);
  }

  #mustWait(from: number, after: number): boolean {
    const { buffers, messages, receipts } = this.#mesh;
    const buffer = buffers.of(from) as ReorderBuffer;
    // A stopped shard has no clients, and its receipts cover messages that still wait, so later messages pass them.
    const publisherId = receipts.isStopped ? null : messages.publication.publisherId;
    return buffer.mustWait(after, publisherId) || this.#passesFailedCommit(buffer, after);
  }

  #passesFailedCommit(buffer: ReorderBuffer, after: number): boolean {
    return buffer.lacks(after) && !this.#mesh.journal.canCommit;
  }

  /** @param changed the topic whose retained message the record has changed, if any */
  #deliverLater(from: number, after: number, target: Target, changed: Topic | null): void {
    const { buffers, messages, source, router, retained, sessions } = this.#mesh;
    const buffer = buffers.of(from) as ReorderBuffer;
    const { position } = buffer;
    const { publication } = messages;
    const mayBeStored = publication.qos > 0 && publication.durable && !sessions.wills.mayBeWill(publication);
    const kept = target === "none" ? null : publication.keep();
    const change = changed === null ? null : retained.hold(publication);
    const run = (): void => {
      if (changed !== null) retained.undelivered.delivered(changed, change);
      if (kept === null) return;
      const topic = router.topics.findName(kept.topic.name);
      if (kept.retain) topic.wasRetained = true;
      source.position = position;
      source.setEntry(from, after);
      if (mayBeStored && target === "subscribers" && this.#passesFailedCommit(buffer, after))
        this.#deliverStoredLater(from, after, kept, topic);
      else this.#deliver(from, kept, topic, target);
      source.position = null;
    };
    const { publisherId, keptBytes: bytes } = publication;
    if (buffer.mustWait(after, publisherId)) buffers.add(from, { after, publisherId, bytes, run });
    else run();
  }

  /**
   * A failing store holds up only the stored sessions. The sender has not known these subscriptions yet, or it would
   * have chosen the inbox. They get the message as if it were part of the entry that it follows.
   */
  #deliverStoredLater(from: number, after: number, publication: Publication, topic: Topic): void {
    const { buffers, dispatcher, forwarding, router, source, unswitched, shard } = this.#mesh;
    const stored = new Set<string>();
    source.shard = from;
    dispatcher.deliverTo(publication, topic, (subscriber) => {
      if (unswitched.has(from) && unswitched.excludes(source, subscriber.clientId)) return false;
      if (subscriber instanceof Session && subscriber.persistent) stored.add(subscriber.clientId);
      return !stored.has(subscriber.clientId);
    });
    source.shard = shard;
    if (stored.size === 0 || forwarding === null) return;
    const run = (): void => {
      const own = source.shard;
      source.shard = storeSource(forwarding.shardIndexOf(from));
      source.setEntry(from, after);
      const current = router.topics.findName(publication.topic.name);
      dispatcher.deliverTo(publication, current, ({ clientId }) => stored.has(clientId));
      source.shard = own;
    };
    buffers.addStored(buffers.of(from) as ReorderBuffer, {
      after,
      publisherId: null,
      bytes: publication.keptBytes,
      run,
    });
  }

  #deliver(from: number, publication: Publication, topic: Topic, target: Target): void {
    if (target === "none") return;
    const { dispatcher, journal, interest } = this.#mesh;
    // Mesh messages carry no durability guarantee, so they are not recorded while the store's backlog is full.
    publication.durable &&= journal.admit("buffer") === "admitted";
    if (target === "subscribers") this.#deliverToSubscribers(from, publication, topic);
    else if ("id" in target) this.#deliverUnstored(publication, topic, target);
    else dispatcher.deliverHandedOn(publication, interest.recentGroup(target.group), target.progress);
  }

  #deliverUnstored(publication: Publication, topic: Topic, target: UnstoredTarget): void {
    const deliver = (): void => this.#deliverToSubscribers(target.from, publication, topic);
    this.#mesh.unstored.receive(target, publication, topic, deliver);
  }

  #deliverToSubscribers(from: number, publication: Publication, topic: Topic): void {
    const { dispatcher, source, unswitched, shard } = this.#mesh;
    source.shard = from;
    if (unswitched.has(from)) this.#deliverToSwitched(publication, topic);
    else dispatcher.deliverForwarded(publication, topic);
    source.shard = shard;
  }

  /** A method of its own, because its closure would make every delivery allocate. */
  #deliverToSwitched(publication: Publication, topic: Topic): void {
    const { dispatcher, unswitched, source } = this.#mesh;
    dispatcher.deliverTo(publication, topic, ({ clientId }) => !unswitched.excludes(source, clientId));
  }
}
