// Keeps the queues of the links to other nodes short, so that subscriptions, handoffs and log records never wait behind
// bulk data. Nothing is reordered: a client's message waits before it is routed. See docs/internals/delivery.md.
import type { Topic } from "../../router/mod.ts";
import type { PacedMessage } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { FanOut } from "../link/fan-out.ts";
import type { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";
import type { Mesh } from "../mesh.ts";

/** A larger payload is *staged* unless it fits into the window: it is sent in parts, ahead of its message. */
const inlineBytesMax = 512 * 1024;

const partBytes = 60 * 1024;

/** A shard with fewer bytes in transit may always send, so that other shards of its node cannot starve it. */
const reservedBytes = 16 * 1024;

/** Interval between checks of the windows while messages wait. */
const pollMilliseconds = 4;

/** Staging gives up on a link without progress for this long, and leaves the data to `BackPressure`. */
const idleMillisecondsMax = 3000;

/** A staged payload whose message has not been routed after this time is released. */
const unusedMilliseconds = 1000;

/** A payload that is sent ahead of its message. */
export interface StagedPayload {
  readonly id: number;
  readonly bytes: Uint8Array;
  readonly links: readonly Link[];
  releaseAt: number;
}

/** A message that waits for the link to one node. */
interface Waiter {
  /** The receiving shards of that node. */
  links: readonly Link[];
  readonly size: number;
  /** Null if the message only waits for room. */
  readonly staged: StagedPayload | null;
  sentBytes: number;
  readonly mayWait: (() => boolean) | undefined;
  readonly resolve: () => void;
}

/** Makes messages wait for room in the windows of their links, and stages large payloads meanwhile. */
export class Pacing {
  readonly #mesh: Mesh;
  readonly #fanOut = new FanOut();
  /** The links to other nodes. */
  #links: readonly Link[] = [];
  /** By node. The waiters take turns. */
  readonly #queues = new Map<number | null, Waiter[]>();
  /** The payloads that have been sent completely. */
  readonly #staged = new Set<StagedPayload>();
  #hasFullLink = false;
  #lastId = 0;
  #isScheduled = false;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  joined(link: Link): void {
    if (link.state !== null) this.#links = [...this.#links, link];
  }

  gone(shard: number): void {
    const remains = (link: Link): boolean => link.shard !== shard;
    this.#links = this.#links.filter(remains);
    for (const queue of this.#queues.values()) for (const waiter of queue) waiter.links = waiter.links.filter(remains);
  }

  /** See `SessionClaims.mustPace`. */
  mustPace(message: PacedMessage, size: number, topic: Topic): boolean {
    if (!this.#hasFullLink && size <= inlineBytesMax) return false;
    for (const link of this.#links) if (this.#lacksRoom(link, size) && this.#carries(link, message, topic)) return true;
    return false;
  }

  /** See `SessionClaims.pace`. */
  async pace(publication: Publication, topic: Topic, mayWait?: () => boolean): Promise<void> {
    const { carrier, reachability, loop } = this.#mesh;
    const { payload: bytes, qos } = publication;
    const size = bytes.length;
    const isLarge = size > inlineBytesMax;
    // A link that has room for a large payload now may have none when the other links are done.
    const links = this.#links.filter(
      (link) =>
        (isLarge ? this.#isMoving(link, size) : this.#lacksRoom(link, size)) && this.#carries(link, publication, topic),
    );
    const staged = isLarge && links.length > 0 ? { id: ++this.#lastId, bytes, links, releaseAt: Infinity } : null;
    const waits = Array.from(
      Map.groupBy(links, ({ shard }) => carrier.nodeOf(shard)),
      ([node, ofNode]) => {
        const { promise, resolve } = Promise.withResolvers<void>();
        const queue = this.#queues.get(node) ?? [];
        queue.push({ links: ofNode, size, staged, sentBytes: 0, mayWait, resolve });
        this.#queues.set(node, queue);
        return promise;
      },
    );
    this.#serveLater(0);
    await Promise.all(waits);
    if (qos > 0 && mayWait === undefined) await reachability.reachable(topic);
    if (staged === null) return;
    staged.releaseAt = loop.now() + unusedMilliseconds;
    this.#staged.add(staged);
  }

  /** Returns the message's payload if the link's shard already has it. The result is valid in this turn. */
  stagedAt(link: Link, publication: Publication): StagedPayload | null {
    if (this.#staged.size === 0) return null;
    const { bytes, payloadStart, payloadEnd } = publication;
    for (const staged of this.#staged) {
      const { length } = staged.bytes;
      if (length !== payloadEnd - payloadStart || !staged.links.includes(link)) continue;
      // By content, because routing may copy a message, and a hook that has timed out may still change it.
      if (bytes.compare(staged.bytes, 0, length, payloadStart, payloadEnd) !== 0) continue;
      staged.releaseAt = -Infinity;
      return staged;
    }
    return null;
  }

  /** Call after a large batch was sent within a turn. */
  update(): void {
    this.#hasFullLink = false;
    for (let index = 0; index < this.#links.length; index++)
      this.#hasFullLink ||= this.#lacksRoom(this.#links[index] as Link, 0);
  }

  /** Call before the batches of a turn are sent. */
  endTurn(): void {
    this.update();
    if (this.#staged.size === 0) return;
    for (const staged of this.#staged) {
      if (staged.releaseAt > this.#mesh.loop.now()) continue;
      this.#staged.delete(staged);
      for (const link of staged.links) if (this.#links.includes(link)) link.begin(Record.payloadEnd).number(staged.id);
    }
  }

  /** The unused bytes of the link's window; negative if more is in transit. */
  #room({ shard, size, state }: Link): number {
    if (state === null) return Infinity;
    const own = this.#mesh.carrier.waiting(shard);
    return Math.max(reservedBytes - own, state.windowBytes - Math.max(own, state.pendingBytes)) - size;
  }

  /** Staging fills one window. Small messages may fill a second window, so they do not wait for large messages. */
  #lacksRoom(link: Link, size: number): boolean {
    const needed = size > inlineBytesMax ? size : -(link.state?.windowBytes ?? 0);
    return this.#room(link) < needed && this.#isMoving(link, size);
  }

  /** A failed node must not hold up the publishers of the other nodes. */
  #isMoving({ shard }: Link, size: number): boolean {
    const { reachability } = this.#mesh;
    if (!reachability.isStalled(shard)) return true;
    return size > inlineBytesMax && reachability.idleMilliseconds(shard) < idleMillisecondsMax;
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
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    loop.after(milliseconds, () => {
      this.#isScheduled = false;
      loop.wake();
      for (const [node, queue] of this.#queues) {
        this.#flushUrgent(queue);
        this.#serve(queue);
        if (queue.length === 0) this.#queues.delete(node);
      }
      if (this.#queues.size > 0) this.#serveLater(pollMilliseconds);
    });
  }

  /** Completes the payloads of messages that cannot wait any longer, so that the parts already sent stay useful. */
  #flushUrgent(queue: Waiter[]): void {
    for (const waiter of queue.filter(({ mayWait }) => mayWait?.() === false)) {
      while (waiter.staged !== null && waiter.sentBytes < waiter.size) this.#sendPart(waiter, waiter.staged);
      queue.splice(queue.indexOf(waiter), 1);
      waiter.resolve();
    }
  }

  #serve(queue: Waiter[]): void {
    const done: Waiter[] = [];
    let promisedBytes = 0;
    let served = 0;
    for (const waiter of queue) {
      const { links, size, staged } = waiter;
      if (links.some((link) => this.#room(link) <= promisedBytes && this.#isMoving(link, size))) break;
      served++;
      if (staged === null) promisedBytes += size;
      else this.#sendPart(waiter, staged);
      (staged === null || waiter.sentBytes === size ? done : queue).push(waiter);
    }
    queue.splice(0, served);
    // The first publisher to continue may fill the window again, so that place rotates.
    for (const { resolve } of [...done.slice(1), ...done.slice(0, 1)]) resolve();
  }

  #sendPart(waiter: Waiter, { id, bytes }: StagedPayload): void {
    const part = bytes.subarray(waiter.sentBytes, waiter.sentBytes + partBytes);
    waiter.sentBytes += part.length;
    this.#fanOut.reset();
    for (const link of waiter.links) {
      link.begin(null);
      if (this.#fanOut.repeat(link)) continue;
      const writer = this.#fanOut.begin(link);
      writer.byte(Record.payloadPart);
      writer.number(id);
      writer.word(bytes.length);
      writer.data(part);
      this.#fanOut.end(link);
    }
    for (const link of waiter.links) if (link.begun) this.#mesh.sender.send(link);
  }
}
