/**
 * Record types, stored in the first byte of each record in a batch. The comments list the fields, with their sizes in
 * bytes. Timestamps come from the mesh clock or, for claims, from the claim clock.
 */
export const Record = {
  /** filter: the sender has its first subscription to it. */
  announce: 1,
  /** filter: the sender has no subscriptions to it any more. */
  withdraw: 2,
  /** filter, ShareName, sender's number of the group(4), connected members(4), offline members(4), since(8). */
  group: 3,
  /** message: to deliver to the receiver's subscribers. */
  forward: 4,
  /**
   * receiver's number of the group(4), kind(1), rounds(1), position(4), number of shards tried(1), these(2 each),
   * message: to deliver to one member of the group.
   */
  handOn: 5,
  /**
   * 1 if subscribers get it through the store(1), message, 1 if it is stored(1), timestamp or version(8): the sender
   * has retained the message, or deleted one if the payload is empty. The receiver does the same, and delivers it.
   */
  retained: 6,
  /** timestamp(8): asks for an {@link Record.echo}, which confirms that the receiver has everything sent before. */
  ask: 7,
  /** client id, timestamp(8), Clean Start(1): the client has connected to the sender, which claims its session. */
  claim: 8,
  /**
   * client id, timestamp(8) of the claim, {@link ClaimAnswer}(1). An offer continues with the subscriptions, the
   * session's number in the store(8) and its last sequence number there(8); both are 0 if the session is not stored.
   */
  answer: 9,
  /**
   * client id, timestamp(8), shard that had the session(2), the session's number in the store or 0(8): the sender
   * receives the session's messages from now on.
   */
  moving: 10,
  /**
   * client id, timestamp(8): from now on, the sender sends the session's messages to the new shard only. From the new
   * shard to the old one: the session has arrived.
   */
  moved: 11,
  /** client id, timestamp(8), session state: hands over the session. */
  session: 12,
  /** timestamp(8) of the {@link Record.ask} that it answers. */
  echo: 13,
  /** version(8), message: a tombstone or an unstored retained message, for a shard that has joined or recovered. */
  held: 14,
  /** request ID(4), data: a request that needs a {@link Record.reply}. */
  question: 15,
  /** request ID(4), data. */
  reply: 16,
  /** filter: of the sender's subscribers to this announced filter, at least one is persistent. */
  persistent: 17,
  /** The sender has restored its slot. */
  ready: 18,
  /** kind(1), name, number(8): see `LimitUpdates`. */
  limitUpdates: 19,
  /** number(4), the last record of its batch: see `Barriers`. */
  barrier: 20,
  /** timestamp(8): the sender's claim clock. Sent only in a cluster. */
  clock: 21,
  /** version(8): the receiver's next changes of unstored retained messages must be later; see `ClockOrder`. */
  retainedVersion: 22,
} as const;

/** One of {@link Record}'s values. */
export type Record = (typeof Record)[keyof typeof Record];

/** A shard's response to a claim. */
export const ClaimAnswer = {
  /** It does not have the session, or has ended it. */
  none: 0,
  /** It knows a later claim. */
  superseded: 1,
  /** It has the session and will hand it over. */
  offer: 2,
  /** It does not have the session, but a crashed shard may own it. */
  missing: 3,
} as const;

/** One of {@link ClaimAnswer}'s values. */
export type ClaimAnswer = (typeof ClaimAnswer)[keyof typeof ClaimAnswer];
