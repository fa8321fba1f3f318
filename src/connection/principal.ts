import type { AuthenticationResult, Permissions } from "../auth/mod.ts";
import type { Peer } from "../base/mod.ts";
import { localName } from "../protocol/mod.ts";
import type { Connection } from "./connection.ts";
import { TenantPermissions } from "./namespace.ts";

/** Returns the permissions of a client with this identity; null if unrestricted. */
export function permissionsOf(
  connection: Connection,
  clientId: string,
  identity: AuthenticationResult,
): Permissions | null {
  const { namespace, context } = connection;
  const permissions = context.dependencies.authorizer.permissionsOf({
    clientId: localName(clientId),
    identity,
    get peer(): Peer {
      return connection.channel.peer;
    },
    listener: connection.listener.name,
    tenant: namespace?.tenant,
  });
  if (permissions === null || namespace?.tenant === undefined) return permissions;
  return new TenantPermissions(permissions, context.namespaces);
}
