import type { BanKind, BanOf } from "../../mqtt/admission/mod.ts";
import { networkOf } from "../../foundation/base/mod.ts";
import { localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { Page, PageArgs } from "./pages.ts";
import { pageAfter } from "./subscriptions.ts";
import { isSelected, type TenantArgs } from "./tenants.ts";

/** A banned address, client or user. */
export interface BanReport {
  /** An IP address or range (a /64 prefix for automatic IPv6 bans), a client ID, or a user name. */
  readonly name: string;
  /** Present if the ban applies in one tenant only. */
  readonly tenant?: string;
  /**
   * `logins`: an address with failed logins. `flapping`: a client that reconnected too often. `address`, `client` and
   * `user`: banned by an operator.
   */
  readonly cause: BanOf | BanKind;
  /** Null for a permanent ban. */
  readonly endsInSeconds: number | null;
}

/** Identifies an automatic ban. */
export interface BanArgs {
  readonly name: string;
  readonly cause: BanOf;
}

/** Returns a page of bans, sorted by cause and name. Bans are replicated to all shards. */
export function listBans(
  { context }: OperationShard,
  { after = null, limit = 100, tenant }: PageArgs & TenantArgs,
): Page<BanReport> {
  const { admission, turn, loop } = context.dependencies;
  const now = loop.wallTime();
  const bans = (admission.kept?.bans ?? []).map(({ kind: cause, name, until }): BanReport => {
    return { name, cause, endsInSeconds: until === null ? null : Math.max(0, Math.ceil((until - now) / 1000)) };
  });
  admission.reportBans(turn.now, (cause, { name, milliseconds }) => {
    bans.push({ name, cause, endsInSeconds: Math.ceil(milliseconds / 1000) });
  });
  const selected = bans.filter(({ name }) => isSelected(tenant, name));
  const { items, next } = pageAfter(selected, ({ cause, name }) => `${cause} ${name}`, { after, limit });
  const shown = items.map((ban) => ({ ...ban, name: localName(ban.name), ...tenantField(ban.name) }));
  return { items: shown, next, incomplete: false };
}

/** Removes a ban on this shard. Returns false if the ban does not exist. */
export function endBan({ context }: OperationShard, { name, cause }: BanArgs): boolean {
  const { admission, turn } = context.dependencies;
  return admission.endBan(cause, cause === "logins" && !name.includes("/") ? networkOf(name) : name, turn.now);
}
