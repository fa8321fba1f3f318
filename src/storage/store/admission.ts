// The states of a store, and the one table that decides which writes each state admits. See docs/internals/store.md.
import type { Publication } from "./publication.ts";

/**
 * The state of a store, as its shards see it.
 * * `open`: the store has enough space.
 * * `almost_full`: the store is near `max_store_bytes`, or its disk has little space left.
 * * `full`: the store is over `max_store_bytes`, or its disk has only the space left that deleting data needs.
 * * `degraded`: commits succeed, but checkpoints fail.
 * * `failing`: no commit completes, because of a disk error or because the cluster has no quorum.
 * * `failing_full`: no commit completes, and the store is out of space.
 * * `cut_off`: this node's lease has expired, so other nodes may take over its sessions.
 */
export type StoreState = "open" | "almost_full" | "full" | "degraded" | "failing" | "failing_full" | "cut_off";

/**
 * The effect of a write on the store.
 * * `add`: the write makes the store larger, and its requester can be refused.
 * * `replace`: the write deletes, moves or replaces data, and does not make the store larger.
 * * `buffer`: the data cannot be resent, like a will, so the write may wait in memory until the store recovers.
 */
export type WriteKind = "add" | "replace" | "buffer";

/** Whether a write may be recorded, or why not. */
export type WriteAdmission = "admitted" | "no_space" | "unavailable" | "backlog_full";

/** A refusal, or the limit within which the write is admitted: the room on the disk, the backlog in memory, or none. */
type Rule = "no_space" | "unavailable" | "within_room" | "within_backlog" | "admitted";

/** The rule for each state and kind of write. */
export const admissionRules: Readonly<Record<StoreState, Readonly<Record<WriteKind, Rule>>>> = {
  open: { add: "within_room", replace: "within_room", buffer: "admitted" },
  almost_full: { add: "within_room", replace: "within_room", buffer: "admitted" },
  full: { add: "no_space", replace: "within_room", buffer: "admitted" },
  degraded: { add: "unavailable", replace: "within_room", buffer: "admitted" },
  failing: { add: "unavailable", replace: "unavailable", buffer: "within_backlog" },
  failing_full: { add: "no_space", replace: "no_space", buffer: "within_backlog" },
  cut_off: { add: "unavailable", replace: "unavailable", buffer: "within_backlog" },
};

/** More room than any commit needs. It is a small integer to V8, so comparing with it allocates nothing. */
export const roomBytesMax: number = 2 ** 30 - 1;

/** What a journal knows about its store. */
export interface StoreCondition {
  readonly state: StoreState;
  /** The size of the unwritten events for which the disk has space. */
  readonly roomBytes: number;
}

/** The condition that admits every write. There is only this instance, so one comparison recognizes it. */
export const healthy: StoreCondition = { state: "open", roomBytes: roomBytesMax };

/** Returns {@link healthy} itself for an open store with unlimited room. */
export function conditionOf(state: StoreState, roomBytes: number = roomBytesMax): StoreCondition {
  return state === "open" && roomBytes === roomBytesMax ? healthy : { state, roomBytes };
}

/** Returns true if the store reports that no commit completes. */
export function isFailing(state: StoreState): boolean {
  return state === "failing" || state === "failing_full";
}

/** Returns true if commits complete, but must not make the store larger. */
export function isDeleteOnly(state: StoreState): boolean {
  return state === "full" || state === "degraded";
}

/** Returns the state of a replicated store that has no quorum, given the state of its replica. */
export function withoutQuorum(replica: StoreState): StoreState {
  return admissionRules[replica].add === "no_space" ? "failing_full" : "failing";
}

/** Returns the size for the admission of a message. Deleting a retained message needs no room. */
export function admissionBytes(publication: Publication): number {
  return publication.retain && publication.isEmpty ? 0 : publication.keptBytes;
}
