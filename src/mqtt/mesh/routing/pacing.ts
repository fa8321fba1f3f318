// Keeps the queues of the links to other nodes short, so that subscriptions, handoffs and log records wait behind one
// large message at most. Nothing is reordered: a message waits before it is routed. See docs/internals/delivery.md.
import type { Topic } from "../../router/mod.ts";
import type { PacedMessage } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Link } from "../link/link.ts";
import type { Mesh } from "../mesh.ts";
import { timeouts } from "../timing.ts";

/** A larger payload is *large*: it can occupy a slow link for a noticeable time. */
export const smallBytesMax: number = 512 * 1024;

/** The part of its waiting time for which a large message then leaves the link free, so that handoffs can finish. */
const gapShare = 0.1;

/** A shard with fewer bytes in transit may always send, so that other shards of its node cannot starve it. */
const reservedBytes = 16 * 1024;

/** Interval between checks of the windows while messages wait. */
const pollMilliseconds = 4;

/** A message that waits for the link to one node. */
interface Waiter {
  /** The receiving shards of that node. */
  links: readonly Link[];
  readonly size: number;
  readonly mayWait: (() => boolean) | undefined;
  readonly resolve: () => void;
}

/** The messages that wait for the link to one node. */
interface Queue {
  readonly waiters: Waiter[];
  /** When the queue began, or its last large message left. */
  since: number;
  /** When the next large message may leave; null until the link has had room for it. */
  gapEndsAt: number | null;
}

/** Makes messages wait for room in the windows of their links. */
export class Pacing {
  readonly #mesh: Mesh;
  /** The links to other nodes. */
  #links: readonly Link[] = [];
  /** By node. A timer runs while there are any. */
  readonly #queues = new Map<number | null, Queue>();
  #hasFullLink = false;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  joined(link: Link): void {
    if (link.state !== null) this.#links = [...this.#links, link];
  }

  gone(shard: number): void {
    const remains = (link: Link): boolean => link.shard !== shard;
    this.#links = this.#links.filter(remains);
    for (const { waiters } of this.#queues.values())
      for (const waiter of waiters) waiter.links = waiter.links.filter(remains);
  }

  /** See `SessionClaims.pacing.mustPace`. */
  mustPace(message: PacedMessage, size: number, topic: Topic): boolean {
    if (!this.#hasFullLink && size <= smallBytesMax) return false;
    for (const link of this.#links) if (this.#lacksRoom(link, size) && this.#carries(link, message, topic)) return true;
    return false;
  }

  /** See `SessionClaims.pacing.pace`. */
  async pace(publication: Publication, topic: Topic, mayWait?: () => boolean): Promise<void> {
    const { carrier, reachability, loop } = this.#mesh;
    const size = publication.payloadEnd - publication.payloadStart;
    const links = this.#links.filter((link) => this.#lacksRoom(link, size) && this.#carries(link, publication, topic));
    const waits = Array.from(
      Map.groupBy(links, ({ shard }) => carrier.nodeOf(shard)),
      ([node, ofNode]) => {
        const { promise, resolve } = Promise.withResolvers<void>();
        const queue = this.#queues.get(node) ?? { waiters: [], since: loop.now(), gapEndsAt: null };
        queue.waiters.push({ links: ofNode, size, mayWait, resolve });
        if (this.#queues.size === 0) this.#serveLater(0);
        this.#queues.set(node, queue);
        return promise;
      },
    );
    await Promise.all(waits);
    if (publication.qos > 0 && mayWait === undefined) await reachability.reachable(topic);
  }

  /** See `SessionClaims.pacing.crossed`. */
  crossed({ payloadStart, payloadEnd }: Publication): Promise<boolean> | null {
    if (payloadEnd - payloadStart <= smallBytesMax) return null;
    const full: Link[] = [];
    for (const link of this.#links) if (this.#room(link) < 0 && this.#isMoving(link, 0)) full.push(link);
    return full.length === 0 ? null : this.#cross(full);
  }

  async #cross(links: readonly Link[]): Promise<boolean> {
    const { receipts, reachability, journal } = this.#mesh;
    await receipts.ofShards(links.filter((link) => this.#links.includes(link)));
    const isStalled = links.some(({ shard }) => reachability.isStalled(shard));
    if (journal.state === "cut_off") return !isStalled && links.every((link) => this.#links.includes(link));
    if (isStalled) await reachability.nextRecovery();
    return !isStalled || this.#cross(links);
  }

  /** Call before the batches of a turn are sent, and after a large batch was sent within a turn. */
  update(): void {
    this.#hasFullLink = false;
    for (let index = 0; index < this.#links.length; index++)
      this.#hasFullLink ||= this.#lacksRoom(this.#links[index] as Link, 0);
  }

  /** The unused bytes of the link's window; negative if more is in transit. */
  #room({ shard, size, state }: Link): number {
    if (state === null) return Infinity;
    const own = this.#mesh.carrier.waiting(shard);
    return Math.max(reservedBytes - own, state.windowBytes - Math.max(own, state.pendingBytes)) - size;
  }

  /** A large message needs an open window. Small messages may fill a second window. */
  #lacksRoom(link: Link, size: number): boolean {
    const needed = size > smallBytesMax ? 0 : -(link.state?.windowBytes ?? 0);
    return this.#room(link) < needed && this.#isMoving(link, size);
  }

  /** A failed node must not hold up the publishers of the other nodes. */
  #isMoving({ shard }: Link, size: number): boolean {
    const { reachability } = this.#mesh;
    if (!reachability.isStalled(shard)) return true;
    return size > smallBytesMax && reachability.idleMilliseconds(shard) < timeouts.progress;
  }

  /** True if routing the message now may send it over the link. */
  #carries({ shard }: Link, { qos, retain }: PacedMessage, topic: Topic): boolean {
    if (retain) return true;
    const { router, dispatcher } = this.#mesh;
    const { remote } = router.route(topic);
    if (remote === null) return false;
    if (qos > 0 && dispatcher.levels.isDurable(topic)) return remote.passing.includes(shard);
    for (const group of remote.groups) if (group.hasOnlineAt(shard)) return true;
    return remote.shards.includes(shard);
  }

  #serveLater(milliseconds: number): void {
    const { loop } = this.#mesh;
    loop.after(milliseconds, () => {
      loop.wake();
      for (const [node, queue] of this.#queues) {
        this.#serve(queue, loop.now());
        if (queue.waiters.length === 0) this.#queues.delete(node);
      }
      if (this.#queues.size > 0) this.#serveLater(pollMilliseconds);
    });
  }

  #serve(queue: Queue, now: number): void {
    const done: Waiter[] = [];
    let promisedBytes = 0;
    for (const waiter of queue.waiters.splice(0)) {
      const { links, size, mayWait } = waiter;
      const isFull = links.some((link) => this.#room(link) <= promisedBytes && this.#isMoving(link, size));
      const mayLeave = mayWait?.() === false || (!isFull && (size <= smallBytesMax || passGap(queue, now)));
      (mayLeave ? done : queue.waiters).push(waiter);
      if (mayLeave) promisedBytes += size;
    }
    // The first publisher to continue may fill the window again, so that place rotates.
    for (const { resolve } of [...done.slice(1), ...done.slice(0, 1)]) resolve();
  }
}

/** Begins the gap before a large message that has room. Returns true, once, when the gap has ended. */
function passGap(queue: Queue, now: number): boolean {
  queue.gapEndsAt ??= now + Math.min(timeouts.response, gapShare * (now - queue.since));
  if (now + pollMilliseconds < queue.gapEndsAt) return false;
  queue.since = now;
  queue.gapEndsAt = null;
  return true;
}
