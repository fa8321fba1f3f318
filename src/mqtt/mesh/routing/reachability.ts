import type { Timer } from "../../../foundation/base/mod.ts";
import type { Topic } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Link } from "../link/link.ts";
import type { Mesh } from "../mesh.ts";
import { timeouts } from "../timing.ts";

/** The progress of the link to a shard on another machine. */
interface Watched {
  progress: number;
  movedAt: number;
  /** For each tick, its QoS 1 and 2 messages and the link's byte count after them, until those bytes have arrived. */
  readonly inFlight: { readonly messages: number; readonly end: number }[];
}

/**
 * Keeps this shard from acknowledging messages for subscribers that it knows it cannot reach. A message on the mesh
 * exists only in the sender's memory, and is lost if the sender's node is evicted before its link recovers.
 * A node that may have been evicted accepts no message at all, because it would not learn of new subscriptions.
 */
export class Reachability {
  readonly #mesh: Mesh;
  readonly #watched = new Map<number, Watched>();
  readonly #stalled = new Set<number>();
  /** Resolves when a message that waits may be able to continue. */
  #change: PromiseWithResolvers<void> | null = null;
  /** Resolves at the next tick, for messages that wait for a confirmation. */
  #tick: PromiseWithResolvers<void> | null = null;
  /** A lower bound for the time at which the first link's confirmation expires. */
  #confirmedUntil = Infinity;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** See `SessionClaims.reachable`. */
  reachable(topic: Topic): Promise<void> | null {
    // A publisher without a connection can have several messages here, which must stay in order.
    if (this.#tick !== null) return this.#wait(topic, this.#mesh.loop.now());
    if (this.#confirmedUntil === Infinity && this.#stalled.size === 0) return null;
    const now = this.#mesh.loop.now();
    return this.#mustWait(topic, now) ? this.#wait(topic, now) : null;
  }

  /** Call for each new link. */
  joined(): void {
    this.#confirmedUntil = -Infinity;
  }

  /** Resolves when a stalled link has recovered or ended. Returns null if there is none, or this node is cut off. */
  nextRecovery(): Promise<void> | null {
    if (this.#stalled.size === 0 || this.#mesh.journal.state === "cut_off") return null;
    return (this.#change ??= Promise.withResolvers()).promise;
  }

  /** Like {@link nextRecovery}, but null unless a subscriber's copy of this message has taken a stalled link. */
  recoveryFor(publication: Publication): Promise<void> | null {
    if (this.#stalled.size === 0) return null;
    const { router, forwarding } = this.#mesh;
    const { remote } = router.route(router.topics.findName(publication.topic.name));
    const overMesh = forwarding?.takes(publication) === true ? remote?.passing : remote?.shards;
    return overMesh?.some((shard) => this.#stalled.has(shard)) === true ? this.nextRecovery() : null;
  }

  /**
   * Starts a timeout for a response. The timeout restarts while a large frame is crossing the link to an awaited
   * shard, because the request or the response may be behind that frame. `run` is called in a turn.
   */
  timeout(milliseconds: number, run: () => void, isAwaited: (link: Link) => boolean = () => true): Timer {
    const { links, loop } = this.#mesh;
    const latest = loop.now() + timeouts.failover;
    const check = (): void => {
      const now = loop.now();
      let age = Infinity;
      for (const link of links.values()) if (isAwaited(link)) age = Math.min(age, link.state?.transferAge(now) ?? age);
      const left = Math.min(Math.max(milliseconds, timeouts.stall) - age, latest - now);
      loop.wake();
      if (left >= 1) timer = loop.after(left, check);
      else run();
    };
    let timer = loop.after(milliseconds, check);
    return { cancel: () => timer.cancel() };
  }

  /** Returns a function that is true while the link's data so far is on its way to another machine, and moving. */
  transferOf(link: Link): () => boolean {
    const { shard } = link;
    const end = link.sentBytes + link.size;
    return () => this.#watched.has(shard) && !this.#stalled.has(shard) && this.#arrivedBytes(link) < end;
  }

  #arrivedBytes({ shard, sentBytes }: Link): number {
    return sentBytes - this.#mesh.carrier.waiting(shard);
  }

  get hasStalledLink(): boolean {
    return this.#stalled.size > 0;
  }

  isStalled(shard: number): boolean {
    return this.#stalled.has(shard);
  }

  /** The time since the link to the shard last made progress. */
  idleMilliseconds(shard: number): number {
    const now = this.#mesh.loop.now();
    return now - (this.#watched.get(shard)?.movedAt ?? now);
  }

  onTick(): void {
    const { carrier, links, journal } = this.#mesh;
    for (const link of links.values()) {
      if (carrier.progress !== undefined && carrier.isRemote(link.shard))
        this.#check(link, carrier.progress(link.shard));
    }
    if (journal.state === "cut_off") this.#wake();
    this.#tick?.resolve();
    this.#tick = null;
  }

  gone(shard: number): void {
    this.#watched.delete(shard);
    if (this.#stalled.delete(shard)) this.#wake();
  }

  #check(link: Link, progress: number): void {
    const { statistics, loop } = this.#mesh;
    const watched = this.#watched.get(link.shard) ?? { progress, movedAt: loop.now(), inFlight: [] };
    this.#watched.set(link.shard, watched);
    const { inFlight } = watched;
    if (link.acknowledgedMessages > 0)
      inFlight.push({ messages: link.acknowledgedMessages, end: link.sentBytes + link.size });
    link.acknowledgedMessages = 0;
    const arrivedBytes = this.#arrivedBytes(link);
    while ((inFlight[0]?.end ?? Infinity) <= arrivedBytes) inFlight.shift();
    if (progress !== watched.progress) {
      watched.progress = progress;
      watched.movedAt = loop.now();
      if (this.#stalled.delete(link.shard)) this.#wake();
    } else if (loop.now() - watched.movedAt >= timeouts.stall) {
      this.#stalled.add(link.shard);
      for (const { messages } of inFlight.splice(0)) statistics.messagesAtRisk += messages;
    }
  }

  /** True if no other node can have confirmed a subscription without this node by that time. */
  isConfirmedAt(time: number): boolean {
    if (time < this.#confirmedUntil) return true;
    this.#confirmedUntil = Infinity;
    for (const { state } of this.#mesh.links.values()) {
      const left = state === null ? Infinity : timeouts.confirmation - state.confirmationAge(time);
      this.#confirmedUntil = Math.min(this.#confirmedUntil, time + left);
    }
    return time < this.#confirmedUntil;
  }

  #mustWait(topic: Topic, receivedAt: number): boolean {
    const isSafe = this.isConfirmedAt(receivedAt) && (this.#stalled.size === 0 || !this.#needsStalledLink(topic));
    // A node that is cut off refuses the message.
    return !isSafe && this.#mesh.journal.state !== "cut_off";
  }

  #needsStalledLink({ name }: Topic): boolean {
    const { router, dispatcher } = this.#mesh;
    const topic = router.topics.findName(name);
    const { remote } = router.route(topic);
    if (remote === null) return false;
    const isDurable = dispatcher.levels.isDurable(topic);
    if (!isDurable && remote.groups.length > 0) return true;
    // The inbox needs no link.
    return remote.shards.some((shard) => this.#stalled.has(shard) && !(isDurable && remote.persistent.includes(shard)));
  }

  async #wait(topic: Topic, receivedAt: number): Promise<void> {
    do {
      if (!this.isConfirmedAt(receivedAt)) this.#tick ??= Promise.withResolvers();
      await (this.#tick?.promise ?? this.nextRecovery());
    } while (this.#mustWait(topic, receivedAt));
  }

  #wake(): void {
    this.#change?.resolve();
    this.#change = null;
  }
}
