// The timeouts that the protocols between shards and nodes depend on. See docs/internals/timing.md.
import { assert } from "../../foundation/base/mod.ts";

/** The one value from which all timeouts derive. Nodes rely on each other's timeouts, also during an upgrade. */
const heartbeatMilliseconds = 100;

/** Each timeout, in heartbeats. */
const heartbeats = {
  /** A shard ticks and sends a batch on each link at this interval, and a node checks its lease. */
  heartbeat: 1,
  /** How long a handoff in a cluster waits for other shards than the session's owner. */
  grace: 0.1,
  /** A longer gap between two ticks, or between two batches of a remote shard, counts as a pause. */
  pause: 2.5,
  /** A link without progress for this long is stalled, and a claim continues without a silent shard. */
  stall: 3,
  /** While a peer has not confirmed this node's membership for this long, etcd is asked instead, at this interval. */
  reconfirm: 4,
  /** How long a log record waits for the frames sent before it, while no byte of them arrives. */
  frames: 9,
  /** How long a node accepts QoS 1 and 2 messages after its membership was confirmed. */
  confirmation: 9.5,
  /** How long the SUBACK of a stored session waits after an eviction. */
  eviction: 10,
  /** A shard or node that has not responded for this long is silent. */
  response: 10,
  /** How long a stored session stays reserved for a claim once another claim is waiting. */
  contest: 20,
  /** A commit, a transfer or the handoff of a session in memory fails after this long without progress. */
  progress: 30,
  /** How long a client waits for the owner of its session, for a failover, or for one commit of a handoff. */
  claim: 50,
  /** The time in which running nodes connect to each other, and learn of a shard that has started or crashed. */
  contact: 50,
  /** How long the offer of a stored session is valid, and a takeover is remembered. */
  offer: 100,
  /** The longest wait for a slot's successor, or for a response behind a large frame. */
  failover: 600,
} as const;

/** Milliseconds, by the names in {@link heartbeats}. */
export type Timeouts = { readonly [Name in keyof typeof heartbeats]: number };

/** Returns its argument. Fails an assertion if the timeouts break a relation that a protocol relies on. */
export function checkedTimeouts(all: Timeouts): Timeouts {
  assert(all.eviction >= 1.05 * all.confirmation, "a SUBACK outlasts a confirmation, even on a clock that is 5 % off");
  assert(2 * all.reconfirm + all.heartbeat < all.confirmation, "etcd is asked twice before a confirmation expires");
  assert(2 * all.heartbeat < all.pause, "one late heartbeat is not a pause");
  assert(all.pause < all.stall, "a shard notices every pause in which a claim may have missed its session");
  assert(all.grace < all.stall, "a known owner shortens a claim");
  assert(all.stall + all.heartbeat < all.frames, "publishers wait for a stalled link before the log overtakes it");
  assert(all.frames + all.response < all.progress, "a stalled link and a retried append do not fail a commit");
  assert(2 * all.stall + all.response < all.contest, "a silent shard does not cancel a contested handoff");
  assert(2 * all.response < all.progress, "a session in memory outlasts a search and a switch with a silent shard");
  assert(all.contest + all.response < all.claim, "a claim outlasts the handoff that it contests");
  assert(all.progress < all.claim, "a claim outlasts a commit");
  assert(all.claim < all.offer && all.offer < all.failover, "the old shard remembers a claim while its client waits");
  return all;
}

/** The timeouts of all shards and nodes, in milliseconds. */
export const timeouts: Timeouts = checkedTimeouts(
  Object.fromEntries(
    Object.entries(heartbeats).map(([name, count]) => [name, count * heartbeatMilliseconds]),
  ) as Timeouts,
);
