// Keeps the clients of suspended tenants out. Every shard has the locks, because they are retained messages.
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { forEachConnection } from "./admit.ts";
import { closeConnection, ConnectRefused } from "./close.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionContext } from "./context.ts";

const reason = "the tenant is suspended";

function isLocked({ namespace, context }: Connection): boolean {
  return namespace?.tenant !== undefined && context.dependencies.retained.lockedTenants.has(namespace.tenant);
}

/** @throws ConnectRefused if the client's tenant is suspended or is being deleted */
export function checkTenantLock(connection: Connection): void {
  if (isLocked(connection)) throw new ConnectRefused(ReasonCode.banned, reason);
}

/** Disconnects the clients of all locked tenants, spread over later turns. Resolves when that is done. */
export function closeLockedTenants(context: ConnectionContext): Promise<void> {
  return forEachConnection(context, (connection) => {
    if (isLocked(connection)) closeConnection(connection, ReasonCode.administrativeAction, reason);
  });
}
