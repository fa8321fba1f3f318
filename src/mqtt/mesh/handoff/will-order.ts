// Orders a will before the messages of its client's later connections on all shards. The protocol is described in
// docs/internals/session-handoff.md.
import { within } from "../../../foundation/base/mod.ts";
import type { DueWill, WillPeers } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { Record } from "../link/record.ts";
import { ForwardedKind } from "../routing/durable-forwarding.ts";
import { beginEntry } from "./handoff-entry.ts";
import type { ClaimName } from "./peers.ts";
import { UnansweredClaims } from "./unanswered-claims.ts";
import type { Mesh } from "../mesh.ts";
import { timeouts } from "../timing.ts";

/** The unsettled wills that one other shard has announced for one client. */
interface RemoteWills {
  /** The timestamps of their connections. */
  readonly timestamps: number[];
  /** The latest timestamp that has been announced. */
  timestamp: number;
  /** `outdated`: a later connection has published. `overtaken`: that connection is here, and has not waited. */
  state: "awaited" | "outdated" | "overtaken";
}

function nameOf({ clientId, claimedAt }: DueWill): ClaimName {
  return { clientId, timestamp: claimedAt };
}

/** Both sides of the protocol. All wills of one turn share their round trips and their commit. */
export class WillOrder implements WillPeers {
  readonly #mesh: Mesh;
  readonly unanswered: UnansweredClaims = new UnansweredClaims();
  /** This shard's unsettled wills. */
  readonly #own = new Set<DueWill>();
  /** By shard and client. */
  readonly #remote = new Map<number, Map<string, RemoteWills>>();
  /** Resolves when the next will of another shard has settled; null while no will waits for that. */
  #nextSettled: PromiseWithResolvers<void> | null = null;
  /** Callbacks for the next round of objections. */
  readonly #objecting: (() => void)[] = [];
  /** Callbacks for the next round of settling. */
  readonly #settling: (() => void)[] = [];
  /** Resolves when this shard has read the will fences of all shards that have ended; null until a will needs that. */
  #fencesRead: Promise<unknown> | null = Promise.resolve();

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  get mayBeEvicted(): boolean {
    return !this.#mesh.reachability.isConfirmedAt(this.#mesh.loop.now());
  }

  announce(will: DueWill): boolean {
    if (this.#mesh.links.size === 0) return false;
    this.#own.add(will);
    this.#broadcast(Record.willDue, nameOf(will));
    return true;
  }

  afterObjections(then: () => void): void {
    this.#objecting.push(then);
    this.#mesh.loop.wake();
  }

  earlierChanges({ publication }: DueWill): Promise<void> | null {
    return publication.retain ? this.#mesh.replication.knownChanges(publication.topic.name) : null;
  }

  isOutdated(will: DueWill): boolean {
    const { clientId, publication } = will;
    const claim = this.unanswered.get(clientId);
    if (claim?.hasPublished === true && claim.timestamp > will.claimedAt) return true;
    // A shard whose link is down cannot object, but its retained messages still arrive through the store.
    return publication.retain && this.#mesh.replication.unheardPublisherOf(publication.topic.name) === clientId;
  }

  followsUnsettled({ clientId, claimedAt }: DueWill): boolean {
    for (const clients of this.#remote.values())
      if (clients.get(clientId)?.timestamps.some((timestamp) => timestamp < claimedAt) === true) return true;
    return false;
  }

  earlierWills(will: DueWill): Promise<void> | null {
    if (!this.#mesh.journal.canCommit || !this.followsUnsettled(will)) return null;
    this.#nextSettled ??= Promise.withResolvers<void>();
    return this.#nextSettled.promise.then(() => this.earlierWills(will) ?? undefined);
  }

  wakeLaterWills(): void {
    this.#nextSettled?.resolve();
    this.#nextSettled = null;
  }

  settle(will: DueWill, outcome: "publish" | "discard", then: () => void): void {
    this.afterSettling(() => {
      // A receipt that has timed out proves nothing, and the client's next message could take the inbox.
      const recovery = outcome === "publish" ? this.#mesh.reachability.recoveryFor(will.publication) : null;
      if (recovery !== null) return void recovery.then(() => this.settle(will, outcome, then));
      this.#own.delete(will);
      this.#broadcast(Record.willSettled, nameOf(will));
      return then();
    });
  }

  afterSettling(then: () => void): void {
    this.#settling.push(then);
    this.#mesh.loop.wake();
  }

  beginsPublishing({ clientId, claimedAt }: Pick<DueWill, "clientId" | "claimedAt">): void {
    const claim = this.unanswered.get(clientId);
    // Leftover input precedes the claim, and so do the wills of the connections between them.
    if (claim?.shard !== this.#mesh.shard || claim.hasPublished || claimedAt < claim.timestamp) return;
    claim.hasPublished = true;
    this.#broadcast(Record.published, claim);
  }

  endsPublishing(clientId: string): void {
    this.#mesh.receipts.left(clientId);
  }

  /**
   * Call when a client has changed a durable retained message. Writes a will fence to the slots that have not responded
   * to its claim, in the same commit. Unlike an objection, the fence needs no link and survives this shard.
   */
  fence(clientId: string): void {
    const claim = this.unanswered.get(clientId);
    if (claim === undefined || !claim.hasPublished || claim.unfenced.length === 0) return;
    const { forwarding, journal } = this.#mesh;
    const entry = beginEntry(claim);
    if (typeof claim.claimant === "string") entry.text(claim.claimant);
    if (journal.isReplicated === true) forwarding?.control(ForwardedKind.willFence, claim.unfenced, entry);
    claim.unfenced = [];
  }

  /** Handles a {@link Record.published}. Objects on behalf of its sender, which may not reach the will's shard. */
  published(from: number, claim: ClaimName): void {
    const { clientId } = claim;
    this.unanswered.add({ ...claim, shard: from, hasPublished: true, unfenced: [] });
    for (const [shard, clients] of this.#remote) {
      const wills = clients.get(clientId);
      if (shard === from || wills?.state !== "awaited" || wills.timestamp >= claim.timestamp) continue;
      wills.state = "outdated";
      this.#mesh.peers.send(shard, Record.online, { clientId, timestamp: wills.timestamp });
    }
  }

  overtake(clientId: string): void {
    for (const [shard, clients] of this.#remote) {
      const wills = clients.get(clientId);
      if (wills === undefined || wills.state === "overtaken") continue;
      wills.state = "overtaken";
      this.#mesh.peers.send(shard, Record.online, { clientId, timestamp: wills.timestamp });
    }
  }

  /** Starts the rounds for the wills of this turn. Call before the turn's batches are sent. */
  endTurn(): void {
    if (this.#objecting.length > 0) void this.#awaitObjections(this.#objecting.splice(0));
    if (this.#settling.length > 0) void this.#settle(this.#settling.splice(0));
  }

  async #awaitObjections(callbacks: readonly (() => void)[]): Promise<void> {
    const { announcements, reachability, pauses, sharedJournal, loop } = this.#mesh;
    await announcements.roundTrip();
    // The client may have reconnected behind a stalled link.
    for (let wait = reachability.nextRecovery(); wait !== null; wait = reachability.nextRecovery()) {
      await wait;
      await announcements.roundTrip();
    }
    // A shard that has ended cannot object. Without a quorum, the order yields.
    await (this.#fencesRead ??= within(loop, timeouts.progress, sharedJournal?.caughtUp()));
    // After a pause, the round trip may have timed out while the objections were waiting to be read.
    for (let wait = pauses.caughtUp(); wait !== null; wait = pauses.caughtUp()) await wait;
    for (const callback of callbacks) callback();
  }

  async #settle(callbacks: readonly (() => void)[]): Promise<void> {
    // The commit has no timeout: retained messages are ordered by their commits.
    await this.#mesh.receipts.afterCommit();
    this.#mesh.loop.wake();
    for (const callback of callbacks) callback();
  }

  /** Resolves when the client's announced wills are published or discarded; null if none waits for objections. */
  decided(clientId: string): Promise<void> | null {
    const { sessions, reachability } = this.#mesh;
    // Behind a stalled link, the objections take longer than a claim waits. The client's messages still wait.
    if (!sessions.wills.isAnnounced(clientId) || reachability.nextRecovery() !== null) return null;
    return new Promise((resolve) => this.afterObjections(resolve));
  }

  /** Handles a {@link Record.willDue}. */
  due(from: number, will: ClaimName): void {
    const { sessions, peers } = this.#mesh;
    const { clientId, timestamp } = will;
    const clients = this.#remote.get(from) ?? new Map<string, RemoteWills>();
    const wills = clients.get(clientId) ?? { timestamps: [], timestamp, state: "awaited" };
    this.#remote.set(from, clients.set(clientId, wills));
    if (wills.timestamps.push(timestamp) === 1) sessions.wills.gate.close(clientId);
    wills.timestamp = Math.max(wills.timestamp, timestamp);
    const isOutdated = this.hasPublishedSince(will);
    wills.state = isOutdated ? "outdated" : "awaited";
    if (isOutdated) peers.send(from, Record.online, will);
  }

  /** Returns true if a connection of the client with a later claim is known to have published. */
  hasPublishedSince(will: ClaimName): boolean {
    const claim = this.unanswered.get(will.clientId);
    return (claim?.hasPublished === true && claim.timestamp > will.timestamp) || this.#isPublishingHere(will);
  }

  #isPublishingHere({ clientId, timestamp }: ClaimName): boolean {
    const session = this.#mesh.sessions.get(clientId);
    return session?.online === true && session.hasPublished && session.claimedAt > timestamp;
  }

  /** Handles a {@link Record.willSettled}. If this shard's receipt has timed out, the will is still in its inbox. */
  settled(from: number, will: ClaimName): void {
    const { buffers } = this.#mesh;
    const buffer = buffers.of(from);
    const run = (): void => this.#delivered(from, will);
    if (buffer?.mustWait(buffer.committed, null) !== true) run();
    else buffers.add(from, { after: buffer.committed, publisherId: null, bytes: 0, run });
  }

  #delivered(from: number, { clientId, timestamp }: ClaimName): void {
    const clients = this.#remote.get(from);
    const wills = clients?.get(clientId);
    if (clients === undefined || wills === undefined) return;
    wills.timestamps.splice(wills.timestamps.indexOf(timestamp), 1);
    this.wakeLaterWills();
    if (wills.timestamps.length > 0) return;
    clients.delete(clientId);
    if (clients.size === 0) this.#remote.delete(from);
    this.#mesh.sessions.wills.gate.open(clientId);
  }

  /**
   * Returns true if a mesh message is a will that its shard published before an objection reached it. The connection's
   * other messages precede the announcement.
   */
  isOutdatedMessage(from: number, publication: Publication): boolean {
    return this.#remote.size > 0 && this.#remote.get(from)?.get(publication.publisherId)?.state === "outdated";
  }

  /** Repeats the announcements for a shard that has joined. */
  joined(shard: number): void {
    for (const will of this.#own) this.#mesh.peers.send(shard, Record.willDue, nameOf(will));
  }

  /** Stops waiting for the wills of a shard that has ended. Its successor announces the stored wills again. */
  gone(shard: number): void {
    const { peers, shard: own } = this.#mesh;
    const unfenced = [peers.slotOf(shard)];
    const clients = this.#remote.get(shard);
    for (const [clientId, { timestamp }] of clients ?? []) {
      // The will may still be stored, so the client's next connection is treated as if its claim had no response.
      const hasPublished = this.#isPublishingHere({ clientId, timestamp });
      this.unanswered.add({ clientId, timestamp: timestamp + 1, shard: own, hasPublished, unfenced });
    }
    if (clients !== undefined) void this.#openAfterInbox(clients.keys());
    this.#remote.delete(shard);
    this.#fencesRead = null;
    this.unanswered.gone(shard);
  }

  /** A shard that has ended may have committed wills that this shard has not read yet. */
  async #openAfterInbox(clientIds: Iterable<string>): Promise<void> {
    const { sharedJournal, sessions, loop } = this.#mesh;
    await sharedJournal?.caughtUp();
    loop.wake();
    for (const clientId of clientIds) sessions.wills.gate.open(clientId);
    this.wakeLaterWills();
  }

  #broadcast(record: Record, name: ClaimName): void {
    const { links, peers } = this.#mesh;
    for (const shard of links.keys()) peers.send(shard, record, name);
  }
}
