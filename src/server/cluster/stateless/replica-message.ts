import type { FromStore, ToStore } from "../../../storage/store/mod.ts";
import type { StateFlags, StateReport } from "./state-flags.ts";
import type { RecordHead } from "../log/own-records.ts";

/** Identifies an incarnation of a node. */
export interface IncarnationRef {
  /** The node's index in the node list. */
  readonly index: number;
  readonly run: string;
}

/** A shard's read request to its store. */
export type Reading = Exclude<ToStore, { readonly kind: "write" | "close" | "acceptLive" | "live" | "confirm" }>;

/**
 * A message from a stateless node to a storage node. Reads belong to a numbered read session, called a *visit*, so that
 * a late response is not matched to the wrong request. Each shard has one visit at a time.
 */
export type ToReplica = { readonly visit: number } &
  /** Starts a visit for the shard in a slot. The response is `current`. */
  (
    | { readonly kind: "begin"; readonly slot: number }
    /** Requests another `current`. */
    | { readonly kind: "catchUp" }
    | { readonly kind: "read"; readonly message: Reading }
    | { readonly kind: "end" }
  );

/** A store's message to a shard on another node. */
export type ReplicaResponse = Exclude<FromStore, StateReport> | StateFlags;

/** A response from the storage node. */
export type FromReplica = { readonly visit: number } &
  /** The storage node has applied everything that was in the log when the request arrived. */
  (
    | { readonly kind: "current" }
    | {
        readonly kind: "answer";
        readonly message: ReplicaResponse;
        /** Sent with forwarded messages: the header of each node's latest record that the response may include. */
        readonly heads: readonly (readonly [node: number, head: RecordHead])[];
      }
  );
