// The routing of the operations that suspend, resume and delete a tenant.
import { noRates, type Rates } from "../../mqtt/admission/mod.ts";
import { tenantLockOf } from "../../mqtt/connection/mod.ts";
import { type OperationShard, onAllShards, onAnyShard, type Operation, type Single } from "./operation.ts";
import type { DeletedData, OneTenantArgs, StepResult, TenantChange, TenantStep } from "./tenant-change-args.ts";
import type * as Changes from "./tenant-changes.ts";
import { admitTraffic, checkedTenant, ratesOfTenant, type TenantState, type TenantTraffic } from "./tenants.ts";

/** The operations on the lifecycle of a tenant. */
export interface TenantOperations {
  /** Returns whether a tenant is active, suspended or being deleted. */
  readonly tenantState: Single<OneTenantArgs, TenantState>;
  /** Disconnects and refuses a tenant's clients, or admits them again. The tenant keeps its data. */
  readonly suspendTenant: Single<OneTenantArgs & { readonly suspended: boolean }, TenantChange>;
  /** Deletes a tenant's sessions, messages, streams and queues. It does not change files with credentials. */
  readonly deleteTenant: Single<OneTenantArgs, TenantChange<DeletedData>>;
  /** Internal: returns the rate limits of a tenant. */
  readonly tenantRates: Single<OneTenantArgs, Rates>;
  /** Internal: counts messages towards a tenant's rates. Returns 0, or else the milliseconds to wait. */
  readonly admitTenantTraffic: Single<TenantTraffic, number>;
  /** Internal: runs one step of a change to a tenant on all shards. Returns null unless all have completed it. */
  readonly tenantStep: Operation<TenantStep, StepResult, readonly DeletedData[] | null>;
}

const stopped = { ok: false, cause: "unavailable", error: "the broker is stopping" } as const;

/** A step reads the whole queue of every flow. */
const stepMilliseconds = 100_000;

/** Validates the name synchronously, and loads the code on first use. */
function changes({ tenant }: OneTenantArgs): Promise<typeof Changes> {
  if (checkedTenant(tenant) === undefined) throw new TypeError("the tenant is missing");
  return import("./tenant-changes.ts");
}

function stateOf({ context }: OperationShard, { tenant }: OneTenantArgs): TenantState {
  return tenantLockOf(context, tenant) ?? "active";
}

/** The entries of the operations table. */
export const tenantOperations: TenantOperations = {
  tenantState: onAnyShard("active", stateOf),
  suspendTenant: onAnyShard<OneTenantArgs & { readonly suspended: boolean }, TenantChange>(stopped, (shard, args) =>
    changes(args).then(({ suspendTenant }) => suspendTenant(shard, args.tenant, args)),
  ),
  deleteTenant: onAnyShard<OneTenantArgs, TenantChange<DeletedData>>(stopped, (shard, args) =>
    changes(args).then(({ deleteTenant }) => deleteTenant(shard, args.tenant)),
  ),
  tenantRates: onAnyShard(noRates, ratesOfTenant),
  admitTenantTraffic: onAnyShard(0, admitTraffic),
  tenantStep: onAllShards<TenantStep, StepResult, readonly DeletedData[] | null>(
    null,
    async (shard, args) => (await import("./tenant-steps.ts")).runStep(shard, args),
    (parts, missing) => (missing > 0 || parts.includes(null) ? null : parts.filter((part) => part !== null)),
    stepMilliseconds,
  ),
};

/** Writes the store's copy of a suspension. Returns false if it could not be committed. */
export async function storeSuspension(shard: OperationShard, tenant: string): Promise<boolean> {
  return (await changes({ tenant })).storeState(shard, tenant, "suspended");
}
