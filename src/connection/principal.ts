import type { AuthenticationResult, Permissions, Principal } from "../auth/mod.ts";
import type { Peer } from "../base/mod.ts";
import { localName } from "../protocol/mod.ts";
import type { Connection } from "./connection.ts";
import { TenantPermissions } from "./namespace.ts";

/** Describes an authenticated client. Only code that runs before or during a login passes the other arguments. */
export function principalOf(
  connection: Connection,
  clientId: string = connection.clientId,
  identity: AuthenticationResult = connection.identity,
): Principal {
  return {
    clientId: localName(clientId),
    identity,
    get peer(): Peer {
      return connection.channel.peer;
    },
    listener: connection.listener.name,
    tenant: connection.namespace?.tenant,
  };
}

/** Returns the permissions of a client with this identity; null if unrestricted. */
export function permissionsOf(
  connection: Connection,
  clientId: string,
  identity: AuthenticationResult,
): Permissions | null {
  const { namespace, context } = connection;
  const permissions = context.dependencies.authorizer.permissionsOf(principalOf(connection, clientId, identity));
  if (permissions === null || namespace?.tenant === undefined) return permissions;
  return new TenantPermissions(permissions, context.namespaces);
}
