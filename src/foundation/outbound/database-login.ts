// The connection keys that PostgreSQL and MySQL share, and how they combine with a URL.
import { databaseTlsKey, withDefaults } from "../config/mod.ts";
import { SetupError } from "./setup-error.ts";
import { type DatabaseType, type DatabaseUrl, parseDatabaseUrl } from "./database-url.ts";
import type { TlsSettings } from "./tls.ts";

/** The `tls` section of a database connection. */
export interface DatabaseTls extends TlsSettings {
  readonly verify_hostname: boolean;
}

/** The shared keys as they are written. */
export interface DatabaseSettings {
  readonly url: string | null;
  readonly host: string | null;
  readonly port: number | null;
  readonly database: string | null;
  readonly user: string | null;
  readonly password: string;
  readonly tls: DatabaseTls | null;
  /** Only for PostgreSQL. Default: true. */
  readonly read_environment?: boolean;
}

/** Where and how to log in. */
export interface DatabaseLogin {
  /** An absolute path for a Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly user: string;
  readonly password: string;
  readonly applicationName: string | null;
  readonly tls: DatabaseTls | null;
}

const defaultHost = "127.0.0.1";
const defaultPorts: Readonly<Record<DatabaseType, number>> = { mysql: 3306, postgresql: 5432 };

/** Returns the problem of the settings, or null. A URL with a reference is checked on connect. */
export function databaseProblem(type: DatabaseType, settings: DatabaseSettings): string | null {
  if (settings.url?.includes("${") === true) return null;
  try {
    databaseLogin(type, settings);
    return null;
  } catch (error) {
    if (error instanceof SetupError) return error.message;
    throw error;
  }
}

/**
 * Combines the URL with the other keys.
 * @throws SetupError if a setting is missing, invalid or set twice
 */
export function databaseLogin(type: DatabaseType, settings: DatabaseSettings): DatabaseLogin {
  const url = settings.url === null ? {} : parseDatabaseUrl(type, settings.url);
  const required = (key: "database" | "user"): string => {
    const value = either(key, settings[key], url[key]);
    if (value === null) throw new SetupError(`${key}: required, as a key or as part of url`);
    return value;
  };
  const tls = tlsOf(settings.tls, url);
  if (tls?.verify_hostname === false) checkPrivateCa(tls);
  return {
    host: either("host", settings.host, url.host) ?? defaultHost,
    port: Number(either("port", settings.port, url.port) ?? defaultPorts[type]),
    database: required("database"),
    user: required("user"),
    password: either("password", settings.password === "" ? null : settings.password, url.password) ?? "",
    applicationName: url.application_name ?? null,
    tls,
  };
}

function either<Value>(key: string, value: Value | null, inUrl: string | undefined): Value | string | null {
  if (value !== null && inUrl !== undefined) throw new SetupError(`${key}: also set in url; remove one of them`);
  return value ?? inUrl ?? null;
}

function tlsOf(section: DatabaseTls | null, url: DatabaseUrl): DatabaseTls | null {
  const { mode, ca_file, cert_file, key_file } = url;
  const isConfigured = section !== null || (ca_file ?? cert_file ?? key_file) !== undefined;
  if (mode === "disable" && isConfigured) throw new SetupError("url: disables TLS, but TLS settings are present");
  if (mode === "disable" || (mode === undefined && !isConfigured)) return null;
  const given = section ?? (withDefaults(databaseTlsKey, {}) as DatabaseTls);
  if (mode === "verify-full" && !given.verify_hostname) {
    throw new SetupError("tls.verify_hostname: contradicts the TLS mode in url");
  }
  const tls = {
    ...given,
    system_ca: given.system_ca || ca_file === "system",
    ca_file: either("tls.ca_file", given.ca_file, ca_file === "system" ? undefined : ca_file),
    cert_file: either("tls.cert_file", given.cert_file, cert_file),
    key_file: either("tls.key_file", given.key_file, key_file),
  };
  // With a CA, the servers' own clients treat `require` like `verify-ca`. Without one they verify nothing, which would
  // give the password to anyone on the path, so the certificate is then verified in full.
  const isCaOnly = mode === "verify-ca" || (mode === "require" && hasOnlyPrivateCa(tls) && tls.server_name === null);
  return isCaOnly ? { ...tls, verify_hostname: false } : tls;
}

function hasOnlyPrivateCa({ ca_file, ca_dir, system_ca }: DatabaseTls): boolean {
  return (ca_file !== null || ca_dir !== null) && !system_ca;
}

/** A public CA signs a certificate for anyone, so only the name identifies the server. */
function checkPrivateCa(tls: DatabaseTls): void {
  if (hasOnlyPrivateCa(tls)) return;
  throw new SetupError("tls: verification without the host name requires ca_file or ca_dir, and no system_ca");
}
