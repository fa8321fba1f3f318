import type { Logger } from "../../foundation/base/mod.ts";
import { localName, tenantField, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";
import type { Destinations, KnownGroup } from "./destinations.ts";
import type { StreamAccess } from "./stream-access.ts";
import { SharedPage } from "./stream-pages.ts";

interface WindowLimits {
  readonly messages: number;
  readonly bytes: number;
}

/** The unfinished messages that a group tracks, and the size of their references. Later messages wait in the stream. */
export const windowLimits = { messages: 10_000, bytes: 2_000_000 } as const;

/** The limits while members are idle, because the window is full of messages that wait for their keys. */
const extendedLimits = { messages: 1_040_000, bytes: 200_000_000 } as const;

/** A full window that has not moved for this many ticks is extended, even if no message has failed yet. */
const stuckTicks = 3;

/** A window is filled when it has this much room, or else with the next tick. Each fill reads a page of the stream. */
const fillMessagesMin = 500;

const messagesPerSweep = 256;

/** Ticks between two sweeps and warnings about skipped messages, and until a full window counts as stalled. */
const ticksPerSweep = 5;
const stalledTicks = 60;

/** Dependencies of a {@link GroupWindow}. */
export interface WindowDependencies {
  readonly access: StreamAccess;
  readonly destinations: Destinations;
  readonly logger: Logger;
  /** Returns true if this shard has members of the group with that identifier. */
  readonly hasMembers: (id: number) => boolean;
  /** Returns true if such a member has room, and the window has no message for it. */
  readonly hasIdleMember: (id: number) => boolean;
}

/**
 * Moves a consumer group's window over its stream. A `QueuePump` delivers the window like an ordered queue. Any shard
 * may fill the window, because the store applies only the first fill from each offset.
 */
export class GroupWindow {
  readonly #group: KnownGroup;
  readonly #dependencies: WindowDependencies;
  /** The offset from which this shard has last begun a fill. The next fill waits for the new status. */
  #filledFrom: number | null = null;
  #isSweeping = false;
  #ticks = 0;
  /** The end of the window at the last tick, and for how many ticks it has stayed there although messages wait. */
  #progress = { next: -1, ticks: 0 };
  #loggedSkipped: number;

  constructor(group: KnownGroup, dependencies: WindowDependencies) {
    this.#group = group;
    this.#dependencies = dependencies;
    this.#loggedSkipped = group.status.queue?.expired ?? 0;
  }

  /** Call when the stream, the window or the members have changed. */
  changed(): void {
    if (this.#isFirstSlot && this.#roomWithin(windowLimits) >= fillMessagesMin) void this.#fill(windowLimits);
  }

  /** Reads past the backlog of blocked keys, so that they do not hold back other keys. Call when members are idle. */
  extend(): void {
    const room = this.#roomWithin(windowLimits);
    if (room >= fillMessagesMin || this.#roomWithin(extendedLimits) <= 0) return;
    const { id, queue } = this.#group.status;
    // An extended window stays extended while a key that has recovered works off its backlog.
    const isBlocked = room < 0 || (queue?.failing ?? 0) > 0 || this.#progress.ticks >= stuckTicks;
    if (isBlocked && this.#dependencies.hasIdleMember(id)) void this.#fill(extendedLimits);
  }

  /** Call once a second. */
  tick(): void {
    const { next, queue } = this.#group.status;
    const isWaiting = this.#hasUnread && next === this.#progress.next;
    this.#progress = { next, ticks: isWaiting ? this.#progress.ticks + 1 : 0 };
    // The first slot may be on a node that has failed.
    if (isWaiting && this.#roomWithin(windowLimits) > 0) void this.#fill(windowLimits);
    this.extend();
    if (this.#isFirstSlot && this.#progress.ticks === stalledTicks && this.#roomWithin(windowLimits) <= 0) {
      this.#warn(
        "consumer group is stalled: its window is full of messages that no member acknowledges",
        queue?.messages ?? 0,
      );
    }
    if (++this.#ticks % ticksPerSweep !== 0 || this.#dependencies.access.slot !== 0 || queue === null) return;
    if (queue.messages > 0) this.sweepOldest();
    const skipped = queue.expired - this.#loggedSkipped;
    if (skipped > 0) this.#warn("consumer group fell behind the retention limits; messages skipped", skipped);
    this.#loggedSkipped = queue.expired;
  }

  /** Starts a sweep of the oldest references, unless such a sweep is running. */
  sweepOldest(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    void this.sweep("oldest")
      .catch((error: unknown) => this.#dependencies.access.retryLater(error, () => {}))
      .finally(() => void (this.#isSweeping = false));
  }

  /** Removes the references to messages that the stream no longer has. A search finds only one for each key. */
  async sweep(part: "oldest" | "all"): Promise<void> {
    const { access } = this.#dependencies;
    const { id, next } = this.#group.status;
    for (let [from, limit] = [0, 1]; from < next; limit = messagesPerSweep) {
      const page = await access.read({ kind: "available", id, from, limit, consistency: "own" });
      if (page === null || access.isStopped) return;
      const offsetsOf = (absence: string): number[] =>
        page.messages.filter((each) => each.absence === absence).map(({ offset }) => offset);
      const [expired, obsolete] = [offsetsOf("lost"), offsetsOf("erased")];
      const hasFound = expired.length + obsolete.length > 0;
      if (hasFound)
        access.record({ kind: "settle", id, now: access.now(), acknowledged: [], released: [], expired, obsolete });
      if (page.isLast || (part === "oldest" && !hasFound)) return;
      from = page.to;
    }
  }

  /** Returns how many references fit; a negative number if the window was extended beyond the limits. */
  #roomWithin(limits: WindowLimits): number {
    const { messages = 0, bytes = 0 } = this.#group.status.queue ?? {};
    if (bytes < limits.bytes) return limits.messages - messages;
    // An ordinary fill can exceed the size by one page.
    return bytes < 2 * limits.bytes && messages <= limits.messages ? 0 : -1;
  }

  /** True if no lower slot has members. */
  get #isFirstSlot(): boolean {
    return Object.keys(this.#group.status.queue?.workersBy ?? {}).every(
      (slot) => Number(slot) >= this.#dependencies.access.slot,
    );
  }

  /** True if this shard has members, and the stream has messages beyond the window. */
  get #hasUnread(): boolean {
    const { destinations, hasMembers } = this.#dependencies;
    const { status, identity } = this.#group;
    return hasMembers(status.id) && status.next < (destinations.all.get(identity.stream)?.status.next ?? 0);
  }

  async #fill(limits: WindowLimits): Promise<void> {
    const { access } = this.#dependencies;
    const { id, next: from } = this.#group.status;
    const { stream, filter } = this.#group.identity;
    if (this.#filledFrom === from || !this.#hasUnread) return;
    this.#filledFrom = from;
    const stored = await access
      .read({ kind: "read", id: stream, from, filter })
      .catch((error: unknown) => access.retryLater(error, () => {}));
    const page = stored ? new SharedPage(stream, stored, "single", access) : null;
    // A stateless node may read from a replica that lags. The next tick tries again.
    if (page === null || page.end <= from || access.isStopped || from !== this.#group.status.next) {
      if (this.#filledFrom === from) this.#filledFrom = null;
      return;
    }
    const references: [number, TopicName][] = [];
    const room = Math.max(1, this.#roomWithin(limits));
    let to = page.offsetFrom(page.start);
    for (; to < page.end && references.length < room; to = page.offsetFrom(to + 1)) {
      const topic = page.topicOf(to);
      if (filter === null || topicMatches(filter, topic)) references.push([to, topic]);
    }
    access.record({ kind: "fill", id, from, to, references, lost: page.lost });
  }

  #warn(message: string, messages: number): void {
    const { destinations, logger } = this.#dependencies;
    const { stream, name: group } = this.#group.identity;
    const name = destinations.all.get(stream)?.destination.definition.name ?? "";
    logger.warn(message, { stream: localName(name), ...tenantField(name), group, messages });
  }
}
