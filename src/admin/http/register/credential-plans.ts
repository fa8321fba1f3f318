// Decides which record gets a new certificate or secret, so that no device ends up outside its tenant.

import { existsSync } from "node:fs";
import type { Holder } from "../../../network/ca/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import type { RegisterSources } from "./register-sources.ts";
import { selectUser, userOf, UserRecords, userWords } from "./user-records.ts";

/** The user that gets a credential. */
export interface CredentialPlan extends WantedUser {
  /** Why the user must not get the credential. */
  readonly problem?: string;
}

/** Users as a command names them: the tenant may be omitted. */
export interface PlanArgs {
  readonly sources: RegisterSources;
  readonly users: readonly Holder[];
}

/** Returns one plan for each user. @throws AkasaError `usage` if several tenants have a name; the errors of files */
export function planCertificates({
  sources,
  users,
  renews,
}: PlanArgs & { readonly renews: boolean }): CredentialPlan[] {
  const records = UserRecords.complete(sources, users);
  const proxied = sources.foreignListeners.find(({ isProxied }) => isProxied);
  return users.map((user) => {
    if (renews) return planRenewal(records, user);
    const named = records.named(user.userName);
    const plan = userOf(selectUser(candidatesOf(records, sources, user.userName), user) ?? user);
    const isShared = named.some(({ tenant, certificates }) => tenant !== plan.tenant && certificates.length > 0);
    if (proxied === undefined || !isShared) return plan;
    const cause = `the proxy of the listener ${proxied.name} reports only the name`;
    return { ...plan, problem: `${user.userName} has a certificate outside this tenant, and ${cause}` };
  });
}

/** Users with a secret come first, and among them the users in the tenants of the listeners. */
function candidatesOf(records: UserRecords, { loginTenants }: RegisterSources, userName: string): readonly Holder[] {
  const named = records.named(userName);
  const withSecret = named.filter(({ hasSecret }) => hasSecret);
  const ofListeners = withSecret.filter(({ tenant }) => tenant === undefined || loginTenants.includes(tenant));
  return [ofListeners, withSecret].find((users) => users.length > 0) ?? named;
}

/** A renewal keeps the tenant of its certificate. Only an explicit tenant moves a certificate that has none. */
function planRenewal(records: UserRecords, user: Holder): CredentialPlan {
  const { userName } = user;
  const tenants = new Set(
    records.named(userName).flatMap(({ certificates }) => certificates.map(({ tenant }) => tenant)),
  );
  const holder = selectUser(
    Array.from(tenants, (tenant) => ({ userName, tenant })),
    user,
  );
  if (holder === null && !tenants.has(undefined)) {
    const problem = `${userName} is revoked or not listed; for a new certificate, run: akasa ca issue ${userWords(user)}`;
    return { ...userOf(user), problem };
  }
  const plan = userOf(holder ?? user);
  const tenant = plan.tenant === undefined ? records.missedTenantOf(userName) : undefined;
  return tenant === undefined ? plan : { ...plan, problem: outsideProblem(records, userName, tenant) };
}

/** Returns the plans that differ from the given users, by index. @throws AkasaError the errors of files */
export function planSecrets({ sources, users }: PlanArgs): Map<number, CredentialPlan> {
  const plans = new Map<number, CredentialPlan>();
  if (sources.deviceCa === null || !existsSync(sources.deviceCa)) return plans;
  const records = new UserRecords(sources, users);
  const added = Map.groupBy(users, ({ userName }) => userName);
  for (const [index, { userName, tenant }] of users.entries()) {
    const named = records.named(userName);
    if (tenant === undefined) {
      const [only, other] = named;
      if (only?.tenant !== undefined && !only.hasSecret && other === undefined) plans.set(index, userOf(only));
    } else if (!named.some((record) => record.tenant === tenant)) {
      const before = records.secretTenantsOf(userName);
      // The only secret of a name moves into the tenant, if it has none.
      const kept = before.length === 1 && before[0] === undefined ? [] : before;
      const after = [...kept, ...(added.get(userName) ?? []).map((user) => user.tenant)];
      if (records.missedTenantOf(userName, after) !== undefined)
        plans.set(index, { userName, tenant, problem: outsideProblem(records, userName, tenant) });
    }
  }
  return plans;
}

function outsideProblem(records: UserRecords, userName: string, tenant: string): string {
  const problem = `the certificate of ${userName} logs in outside the tenant ${tenant}`;
  if (records.recordOf({ userName, tenant }).certificates.every((certificate) => certificate.tenant === undefined))
    return `${problem}; to move the device, run: akasa ca renew ${userWords({ userName, tenant })}`;
  const serials = records.recordOf({ userName }).certificates.map(({ serial }) => serial);
  return `${problem}; once the device has its new certificate, run: akasa ca revoke --serial ${serials.join(" ")}`;
}
