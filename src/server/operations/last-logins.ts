import type { LoginQuery, LoginTimes } from "../../mqtt/connection/mod.ts";
import { onAllShards, type Operation } from "./operation.ts";

/** The operation that reads the login histories of all shards. */
export type LastLogins = Operation<LoginQuery, LoginTimes, LoginTimes>;

const none: LoginTimes = { users: new Map(), certificates: new Map() };

/** The entry of the operations table. */
export const lastLogins: LastLogins = onAllShards<LoginQuery, LoginTimes, LoginTimes>(
  none,
  ({ context }, query) => context.logins?.find(query) ?? none,
  (parts) => ({ users: latest(parts, "users"), certificates: latest(parts, "certificates") }),
  5000,
);

function latest(parts: readonly LoginTimes[], kind: keyof LoginTimes): Map<string, number> {
  const times = new Map<string, number>();
  for (const part of parts) for (const [key, time] of part[kind]) times.set(key, Math.max(time, times.get(key) ?? 0));
  return times;
}
