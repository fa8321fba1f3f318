// Finds everything on the broker's machine that a connection would use, and the servers that it would contact.
import { isAbsolute } from "node:path";
import { databaseLogin, type DatabaseLogin, type DatabaseSettings } from "../../../foundation/outbound/mod.ts";
import type { ConnectionDefinition } from "../definition/flow-definition.ts";
import { leavesOf } from "./connection-values.ts";
import { sinkOrigins } from "../sinks/mod.ts";

/** Something that only the configuration can give to a connection. */
export interface LocalResource {
  /** The dotted key that names the resource. */
  readonly key: string;
  /** `ambient`: credentials that a driver finds by itself. `indirect`: a reference outside a credential. */
  readonly kind: "env" | "path" | "ambient" | "indirect";
  /** The name of the variable, the path as it is written, or a description. */
  readonly name: string;
  /** True if the server receives the content, or something that proves possession of it. */
  readonly isCredential: boolean;
}

/** The keys that only authenticate, so that their values cannot redirect the connection. */
const credentialKeys: ReadonlySet<string> = new Set([
  "password",
  "token",
  "signing_key",
  "access_key",
  "secret_key",
  "session_token",
  "oauth_token",
  "oauth_client_secret",
]);

const credentialHeaders = /^(?:authorization|(?:x-)?(?:api|auth|access)[-_]?(?:key|token)|x-functions-key)$/i;

/** A superset of the keys that `withSecrets` resolves as paths. */
const pathKey = /^(?:directory|socket)$|_(?:file|dir|path|directory)$/;

/** Paths whose content stays on this machine. */
const privatePathKeys: ReadonlySet<string> = new Set(["ca_file", "ca_dir", "server_public_key_file", "directory"]);

const reference = /\$\{(env|file):([^}]+)\}/g;

/** A URL that every parser reads the same way. */
const strictUrl = /^[a-z]+:\/\/((?:[\w.-]+|\[[\da-f:]+\])(?::\d+)?)(?:[/?][^\\@\s]*)?$/i;
const hostAndPort = /^(?:[\w.-]+|\[[\da-f:]+\])(?::\d+)?$/i;

/** True if a key of a connection, without its type, holds nothing but a credential. */
export function isCredentialKey([name = "", header = ""]: readonly string[]): boolean {
  return credentialKeys.has(name) || (name === "headers" && credentialHeaders.test(header));
}

/** The local resources of a valid connection. */
export function localResourcesOf(connection: ConnectionDefinition): readonly LocalResource[] {
  const { system, settings } = connection;
  const found: LocalResource[] = [];
  const add = (key: string, kind: LocalResource["kind"], name: string, isCredential = true): void => {
    found.push({ key: `${system}.${key}`, kind, name, isCredential });
  };
  for (const { path, value } of leavesOf(settings)) {
    if (typeof value !== "string") continue;
    const [key, last] = [path.join("."), path.at(-1) ?? ""];
    const references = [...value.matchAll(reference)];
    if (references.length > 0 && !isCredentialKey(path)) add(key, "indirect", value);
    else for (const [, kind, name = ""] of references) add(key, kind === "env" ? "env" : "path", name);
    if (pathKey.test(last)) add(key, "path", value, !privatePathKeys.has(last));
    // Node.js reads a port that is not a number as the path of a Unix socket.
    if (path[0] === "brokers" && !hostAndPort.test(value)) add(key, "ambient", "an address other than host:port");
  }
  const login = loginOf(connection);
  if (login !== null) {
    const keyOf = (name: string): string => (settings[name] === null ? "url" : name);
    if (isAbsolute(login.host)) add(keyOf("host"), "path", login.host);
    for (const name of ["ca_file", "cert_file", "key_file"] as const) {
      const path = login.tls?.[name] ?? null;
      const isListed = found.some((other) => other.key === `${system}.tls.${name}`);
      if (path !== null && !isListed) add("url", "path", path, !privatePathKeys.has(name));
    }
    for (const name of ["host", "user", "database"] as const) {
      if (login[name] === "") add(name, "ambient", "an empty value, which the driver replaces from its environment");
    }
  }
  if (system === "postgresql" && settings["read_environment"] !== false) {
    add("read_environment", "ambient", "PGPASSWORD and ~/.pgpass");
  }
  if (system === "s3" && settings["credentials"] !== "keys") add("credentials", "ambient", "the broker's AWS identity");
  return found;
}

/** The servers of a valid connection, as `host` or `host:port`. An address that is ambiguous is returned as "?". */
export function hostsOf(connection: ConnectionDefinition): readonly string[] {
  // Only the plugin knows which of its keys name a server.
  if (sinkOrigins().has(connection.system)) return ["?"];
  const login = loginOf(connection);
  const isDatabase = connection.system === "postgresql" || connection.system === "mysql";
  const named = leavesOf(connection.settings).flatMap(({ path, value }) => {
    const [name = "", inner = ""] = path;
    if (name.endsWith("url")) return isDatabase ? [] : [strictUrl.exec(String(value))?.[1] ?? "?"];
    // A proxy that serves several hosts routes by the TLS server name or by a header.
    const isRoute = inner === "server_name" || (name === "headers" && /host|forwarded/i.test(inner));
    return name === "brokers" || name === "socket" || isRoute ? [String(value)] : [];
  });
  if (!isDatabase || typeof connection.settings["socket"] === "string") return named;
  if (login === null) return ["?"];
  const host = login.host.includes(":") ? `[${login.host}]` : login.host;
  return [isAbsolute(login.host) ? login.host : `${host}:${login.port}`, ...named];
}

/** Returns null for other systems, and for a URL with a reference, which counts as an `indirect` resource. */
function loginOf({ system, settings }: ConnectionDefinition): DatabaseLogin | null {
  if (system !== "postgresql" && system !== "mysql") return null;
  // The connection's schema has validated the settings.
  const database = settings as unknown as DatabaseSettings;
  return database.url?.match(reference) ? null : databaseLogin(system, database);
}
