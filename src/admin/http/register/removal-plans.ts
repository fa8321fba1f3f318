// Decides which records a removal or a revocation means, and describes the access that remains.

import { basename } from "node:path";
import type { DeviceRecord, Holder } from "../../../network/ca/mod.ts";
import { serialOfLine } from "../../../network/listener/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import type { PlanArgs } from "./credential-plans.ts";
import type { RegisterSources } from "./register-sources.ts";
import { deviceRecordsOf, selectUser, userOf, type UserRecord, UserRecords, userWords } from "./user-records.ts";

/** A user to remove. */
export interface RemovalPlan extends UserRecord {
  /** The tenants that have another user of this name. */
  readonly otherTenants: readonly (string | undefined)[];
  /** The serial numbers of the certificates of this name that log in outside the user's tenant. */
  readonly outside: readonly string[];
}

function planOf(records: UserRecords, user: Holder): RemovalPlan {
  const [{ userName }, record] = [user, records.recordOf(user)];
  const otherTenants = records
    .named(userName)
    .map(({ tenant }) => tenant)
    .filter((tenant) => tenant !== user.tenant);
  const misplaced = records.missedTenantOf(userName) === undefined ? [] : records.recordOf({ userName }).certificates;
  const outside = misplaced.filter((each) => !record.certificates.includes(each)).map(({ serial }) => serial);
  return { ...record, otherTenants, outside };
}

/**
 * Returns one plan for each user.
 * @param args `isExact`: a user without a tenant never stands for the only user of its name
 * @throws AkasaError `usage` if several tenants have a name
 */
export function planRemovals({ sources, users, isExact }: PlanArgs & { readonly isExact: boolean }): RemovalPlan[] {
  const records = new UserRecords(sources, users);
  // An unreadable source may have the user.
  if (records.failures.length > 0) return Array.from(users, (user) => ({ ...planOf(records, user), hasSecret: true }));
  return users.map((user) =>
    planOf(records, isExact ? user : (selectUser(records.named(user.userName), user) ?? user)),
  );
}

/**
 * Like {@link planRemovals}, but selects among the users that have certificates. `unlisted` describes the first name or
 * serial number that no listed certificate has.
 */
export function planRevocation({ sources, users, serials }: PlanArgs & { readonly serials: readonly string[] }): {
  readonly plans: RemovalPlan[];
  readonly unlisted: string | null;
} {
  const records = new UserRecords(sources, users);
  const devices = records.devices ?? deviceRecordsOf(sources);
  const all = devices?.all ?? [];
  const plans = users.flatMap((user) => {
    const { userName } = user;
    const named = records.named(userName);
    const listed = devices?.byName.get(userName) ?? [];
    const current = listed.filter(({ state }) => state !== "revoked");
    const tenants = new Set((current.length > 0 ? current : listed).map(({ tenant }) => tenant));
    const holder =
      selectUser(
        Array.from(tenants, (tenant) => ({ userName, tenant })),
        user,
      ) ?? user;
    if (holder.tenant !== undefined) return [planOf(records, holder)];
    const ofListeners = named.filter(({ tenant }) => sources.listeners.some((listener) => listener.tenant === tenant));
    // After a restore, the only user of a name may have a certificate that is not listed.
    const isSole = listed.length === 0 && named.length === 1;
    return [holder, ...(isSole ? named : ofListeners.filter(({ tenant }) => !tenants.has(tenant)))].map((each) =>
      planOf(records, each),
    );
  });
  const isListed = (user: Holder): boolean =>
    records.recordOf(user).certificates.length > 0 ||
    devices?.byName.get(user.userName)?.some(({ tenant }) => tenant === (user.tenant ?? tenant)) === true;
  const unknown = users.find((user) => !isListed(user));
  if (unknown !== undefined) return { plans, unlisted: `the name ${unknown.userName}${hintFor(unknown, all)}` };
  const [serial] = new Set(serials).difference(new Set(all.map((record) => record.serial)));
  return { plans, unlisted: serial === undefined ? null : `the serial number ${serial}` };
}

/** Recognizes a serial number, a file name or another spelling in place of a device's name. */
function hintFor({ userName: given, tenant }: Holder, records: readonly DeviceRecord[]): string {
  if (tenant !== undefined) return ` in the tenant ${tenant}`;
  const asSerial = serialOfLine(given);
  if (records.some(({ serial }) => serial === asSerial)) return " (for a serial number, use --serial)";
  const asName = basename(given).replace(/\.(?:crt|key|pem)$/, "");
  const similar = records.find(({ name }) => name.toLowerCase() === asName.toLowerCase());
  return similar === undefined ? "" : ` (did you mean ${similar.name}?)`;
}

/** Returns the holders of a tenant's certificates, including certificates without a tenant whose name only it has. */
export function holdersInTenant({ sources, tenant }: { sources: RegisterSources; tenant: string }): WantedUser[] {
  const holders = deviceRecordsOf(sources)?.holders() ?? [];
  if (holders.length === 0) return [];
  const records = UserRecords.complete(sources, holders);
  const { loginTenants } = sources;
  const belongs = ({ userName }: Holder): boolean => {
    if (!loginTenants.some((each) => each === null || each === tenant)) return false;
    const owners = records.secretTenantsOf(userName);
    return (owners.length > 0 ? owners : loginTenants).every((each) => each === tenant);
  };
  return holders
    .filter((holder) => (holder.tenant === undefined ? belongs(holder) : holder.tenant === tenant))
    .map(userOf);
}

/** Describes how a device of this user can still log in after the removal, and how to end that. */
export function remainingAccess({ foreignListeners, canBan }: RegisterSources, plan: RemovalPlan): string[] {
  const { userName, outside } = plan;
  const listeners = foreignListeners.filter(({ tenant }) => tenant === null || tenant === (plan.tenant ?? tenant));
  const byTenant = Map.groupBy(
    listeners,
    ({ tenant, hasTenantField }) => tenant ?? (hasTenantField ? plan.tenant : undefined),
  );
  const notes = Array.from(byTenant, ([tenant, group]) => {
    const access = `a certificate for ${userName} from another CA still logs in on ${group.map(({ name }) => name).join(", ")}`;
    const scope = tenant === undefined && plan.otherTenants.length > 0 ? " in all tenants" : "";
    const ban = canBan
      ? `, or to refuse the name${scope}, run: akasa bans add user ${userWords({ userName, tenant })}`
      : "";
    return `${access}; revoke it in that CA's CRL or in revoked_file${ban}`;
  });
  if (outside.length === 0) return notes;
  const command = `akasa ca revoke --serial ${outside.join(" ")}`;
  return [`a certificate for ${userName} still logs in outside the tenant; to end that, run: ${command}`, ...notes];
}
