// Finds connection files that name the same remote session, as the old and the new file do during a rename. Two
// connections to one session would disconnect each other, and each would discard the messages for the other's flows.
import { type SecretSources, withSecrets } from "../../../foundation/outbound/mod.ts";
import { sessionOf } from "../bridge/mqtt-link.ts";
import { type MqttSettings, urlsOf } from "../bridge/mqtt-settings.ts";
import type { ConnectionDefinition } from "../definition/flow-definition.ts";

/** The values of `MqttLink.session` for all addresses of a bridge. */
export function sessionsOf(connection: ConnectionDefinition, sources: SecretSources): readonly string[] {
  const settings = identityOf(connection, sources);
  return urlsOf(settings).map((url) => sessionOf(url, settings.remote_client_id ?? ""));
}

/** Maps the name of each bridge connection to the name of the first connection with the same remote session. */
export function ownersOf(
  connections: readonly ConnectionDefinition[],
  sources: SecretSources,
): ReadonlyMap<string, string> {
  const owners = new Map<string, string>();
  const byIdentity = new Map<string, string>();
  for (const connection of connections) {
    const settings = identityOf(connection, sources);
    const { remote_client_id: id, user, tls } = settings;
    // A server with several tenants may select one by the user name, the WebSocket path or the TLS server name.
    const identities = urlsOf(settings).map((url) => JSON.stringify([url, id, user, tls?.server_name ?? null]));
    const [owner = connection.name] = identities.flatMap((identity) => byIdentity.get(identity) ?? []);
    owners.set(connection.name, owner);
    if (owner === connection.name) for (const identity of identities) byIdentity.set(identity, owner);
  }
  return owners;
}

function identityOf({ settings }: ConnectionDefinition, sources: SecretSources): MqttSettings {
  const { url, remote_client_id, user } = settings;
  let resolved = {};
  try {
    resolved = withSecrets({ url, remote_client_id, user }, sources);
  } catch {
    // The bridge reports the missing secret when it connects.
  }
  // The connection's schema has validated the settings.
  return { ...settings, ...resolved } as unknown as MqttSettings;
}
