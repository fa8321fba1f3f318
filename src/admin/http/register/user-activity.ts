// What a running broker knows of users: their last logins and their sessions.

import { clientListeners } from "../../../foundation/config/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import type { ResultOf } from "../../../server/operations/mod.ts";
import type { ApiSchemas } from "../api-types.ts";
import { type ConfiguredFiles, configOf } from "../files/configured-files.ts";
import { timeText } from "../schemas/client-schema.ts";
import type { RegisteredUser } from "./register-files.ts";
import type { RemovedAccess } from "./remove-access.ts";
import { userOf } from "./user-records.ts";

/** Adds the times of the last logins to users and their certificates. */
export async function withLogins(
  { broker }: ConfiguredFiles,
  users: readonly RegisteredUser[],
): Promise<ApiSchemas["User"][]> {
  const serialsOf = ({ certificates = [] }: RegisteredUser): string[] => certificates.map(({ serial }) => serial);
  const keyOf = ({ tenant, userName }: RegisteredUser): string => qualified(tenant, userName);
  const logins = await broker.call("lastLogins", { users: users.map(keyOf), certificates: users.flatMap(serialsOf) });
  const usedAt = (serial: string): number => logins.certificates.get(serial) ?? 0;
  return Array.from(users, (user) => {
    const last = Math.max(logins.users.get(keyOf(user)) ?? 0, ...serialsOf(user).map(usedAt));
    const certificates = Array.from(user.certificates ?? [], (each) =>
      usedAt(each.serial) === 0 ? each : { ...each, lastUsedAt: timeText(usedAt(each.serial)) },
    );
    return {
      ...user,
      ...(certificates.length > 0 && { certificates }),
      ...(last > 0 && { lastConnectedAt: timeText(last) }),
    };
  });
}

/** Describes a removal, with the persistent sessions that a new user of the same name would inherit. */
export async function removalReport(
  files: ConfiguredFiles,
  { removed, remaining }: RemovedAccess,
): Promise<ApiSchemas["UserRemoval"]> {
  const byName = Map.groupBy(removed, ({ userName }) => userName);
  const listenerTenants = new Set(clientListeners(configOf(files).listeners).map(({ settings }) => settings.tenant));
  const isOwned = (userName: string, tenant: string | undefined): boolean =>
    (byName.get(userName) ?? []).some(
      (user) =>
        user.tenant === tenant ||
        (user.tenant === undefined && listenerTenants.has(tenant ?? "") && !user.otherTenants.includes(tenant)),
    );
  const query = { userNames: [...byName.keys()], sort: "clientId", limit: 1000 } as const;
  const sessions: ApiSchemas["UserRemoval"]["sessions"][number][] = [];
  let incomplete = false;
  let after: string | null = null;
  do {
    const page: ResultOf<"sortedClients"> = await files.broker.call("sortedClients", { ...query, after });
    for (const { clientId, tenant, queuedMessages, sessionExpirySeconds, lastConnection } of page.items) {
      if (sessionExpirySeconds !== 0 && isOwned(lastConnection.userName ?? "", tenant))
        sessions.push({ clientId, queuedMessages, ...(tenant !== undefined && { tenant }) });
    }
    incomplete ||= page.incomplete;
    after = page.next;
  } while (after !== null);
  return { items: removed.map(userOf), remaining, sessions, incomplete };
}
