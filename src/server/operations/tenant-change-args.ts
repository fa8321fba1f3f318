// The arguments and results of the operations that suspend, resume and delete a tenant.
import type { TenantState } from "./tenants.ts";

/** Names one tenant. */
export interface OneTenantArgs {
  readonly tenant: string;
}

/** What the deletion of a tenant has removed. */
export interface DeletedData {
  readonly sessions: number;
  readonly retainedMessages: number;
  readonly delayedMessages: number;
  /** Queued messages and dead letters of flows. */
  readonly flowMessages: number;
  /** Streams and queues. */
  readonly streams: number;
}

/**
 * The result of a change to a tenant. `unavailable`: the store or a shard did not respond, and the call can be
 * repeated. `deleting`: only another deletion can end an incomplete deletion.
 */
export type TenantChange<Result = object> =
  | ({ readonly ok: true } & Result)
  | { readonly ok: false; readonly cause: "unavailable" | "deleting"; readonly error: string };

/** One step of a change, which every shard runs. */
export interface TenantStep extends OneTenantArgs {
  /** `apply` waits for the state and disconnects clients, `delete` removes data, and `forget` removes history. */
  readonly step: "apply" | "delete" | "forget";
  readonly state: TenantState;
}

/** What a shard has removed in a step. Null if the shard could not complete the step. */
export type StepResult = DeletedData | null;
