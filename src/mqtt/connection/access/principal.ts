import {
  type AuthenticationResult,
  type Permissions,
  type Principal,
  withSharedAccess,
} from "../../../security/authentication/mod.ts";
import type { Peer } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { TenantPermissions } from "../tenants/namespace.ts";

/**
 * All instances share one getter. For a getter in an object literal, V8 allocates an accessor in the old generation,
 * which keeps the connection alive until a full garbage collection. A getter on the prototype is lost in a spread.
 */
class LazyPeer {
  static readonly #property: PropertyDescriptor = {
    enumerable: true,
    get(this: LazyPeer): Peer {
      return this.#connection.channel.peer;
    },
  };

  declare readonly peer: Peer;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
    Object.defineProperty(this, "peer", LazyPeer.#property);
  }
}

/** Returns the fields and `peer`, which is created on first use, because it would cost memory for every connection. */
export function withPeer<Fields extends object>(
  connection: Connection,
  fields: Fields,
): Fields & { readonly peer: Peer } {
  return Object.assign(new LazyPeer(connection), fields);
}

/** Describes an authenticated client. */
export function principalOf(connection: Connection): Principal {
  return withPeer(connection, {
    clientId: localName(connection.clientId),
    identity: connection.identity,
    listener: connection.listener.name,
    tenant: connection.namespace?.tenant,
  });
}

/** Returns the permissions of an authenticated client; null if unrestricted. */
export function permissionsOf(connection: Connection): Permissions | null {
  const { namespace, context } = connection;
  const permissions = context.dependencies.authorizer.permissionsOf(principalOf(connection));
  if (permissions === null || namespace?.tenant === undefined) return permissions;
  return new TenantPermissions(permissions, context.namespaces);
}

/** Returns the identity with the rights from a service that checks all clients of the listener. */
export function completeIdentity(connection: Connection, identity: AuthenticationResult): AuthenticationResult {
  const { authenticator } = connection.listener;
  return authenticator.sharedAccess === undefined
    ? identity
    : withSharedAccess(authenticator, principalOf(connection), identity);
}
