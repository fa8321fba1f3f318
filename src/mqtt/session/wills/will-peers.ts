import type { Publication } from "../../../storage/store/mod.ts";

/** A will whose connection has ended and whose delay has elapsed. */
export interface DueWill {
  readonly clientId: string;
  /** Claim clock timestamp of the will's connection; 0 if it is unknown, or if the connection's claim has lost. */
  readonly claimedAt: number;
  readonly publication: Publication;
}

/** Orders this shard's wills with the messages of their clients on other shards. Not used with a single shard. */
export interface WillPeers {
  /** True if other nodes may have taken over this shard's sessions. */
  readonly mayBeEvicted: boolean;
  /** Makes the other shards hold back the client's messages until {@link settle}. Returns false if there are none. */
  announce(will: DueWill): boolean;
  /** Calls `then` when the other shards have had the chance to object to an announced will. */
  afterObjections(then: () => void): void;
  /** See `SessionClaims.replication`. Null for a will that is not retained. */
  earlierChanges(will: DueWill): Promise<void> | null;
  /** Returns true if a later connection of the client is known to have published. */
  isOutdated(will: DueWill): boolean;
  /** Returns true if another shard has an unsettled will of an earlier connection of the client. */
  followsUnsettled(will: DueWill): boolean;
  /** Resolves when {@link followsUnsettled} has become false or commits fail; null if that is so now. */
  earlierWills(will: DueWill): Promise<void> | null;
  /** Call while commits fail, because no will can settle then. Ends the waits of {@link earlierWills}. */
  wakeLaterWills(): void;
  /** Call when an announced will is published or discarded. Calls `then` once no message can overtake the will. */
  settle(will: DueWill, outcome: "publish" | "discard", then: () => void): void;
  /** Calls `then` once no message from another shard can overtake the messages that this shard has published. */
  afterSettling(then: () => void): void;
  /** Call before the first message of a session. */
  beginsPublishing(session: Pick<DueWill, "clientId" | "claimedAt">): void;
  /** Call when a connection that has published ends, and after its will. */
  endsPublishing(clientId: string): void;
  /** Asks the other shards to discard the client's announced wills, because its messages cannot wait for them. */
  overtake(clientId: string): void;
}
