// Parses the connection URLs of PostgreSQL and MySQL. An error never quotes the URL: any part may be a misplaced
// password. The URL class is not used, because it rejects `postgres://ann@/plant?host=/run/postgresql`.
import { isIPv6 } from "node:net";
import { isAbsolute } from "node:path";
import { SetupError } from "./setup-error.ts";

/** The kinds of SQL server. */
export type DatabaseType = "mysql" | "postgresql";

/** A setting that a URL can contain. `host` is a path for a Unix socket. */
export type UrlPart =
  | "host"
  | "port"
  | "database"
  | "user"
  | "password"
  | "application_name"
  | "mode"
  | "ca_file"
  | "cert_file"
  | "key_file";

/** The decoded parts of a URL. `mode` is one of `disable`, `require`, `verify-ca` and `verify-full`. */
export type DatabaseUrl = Readonly<Partial<Record<UrlPart, string>>>;

interface UrlSyntax {
  readonly schemes: readonly string[];
  readonly parameters: Readonly<Record<string, UrlPart>>;
  /** The names of the modes in the order of {@link modes}. */
  readonly modes: readonly string[];
}

const modes = ["disable", "require", "verify-ca", "verify-full"];

const syntaxes: Readonly<Record<DatabaseType, UrlSyntax>> = {
  postgresql: {
    schemes: ["postgres", "postgresql"],
    parameters: {
      host: "host",
      port: "port",
      dbname: "database",
      user: "user",
      password: "password",
      application_name: "application_name",
      sslmode: "mode",
      sslrootcert: "ca_file",
      sslcert: "cert_file",
      sslkey: "key_file",
    },
    modes,
  },
  mysql: {
    schemes: ["mysql", "mariadb"],
    parameters: {
      socket: "host",
      user: "user",
      password: "password",
      "ssl-mode": "mode",
      sslmode: "mode",
      "ssl-ca": "ca_file",
      "ssl-cert": "cert_file",
      "ssl-key": "key_file",
    },
    modes: ["DISABLED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY"],
  },
};

/** Scheme, user, password, host, port, database and query. Only the user information may contain an @. */
const urlPattern =
  /^(\w+):\/\/(?:([^:/?#]*)(?::([^/?#]*))?@)?(\[[^\]/?#@]*\]|[^:/?#@[\]]*)(?::(\d*))?(?:\/([^/?#@]*))?(?:\?([^#@]*))?$/;

/** @throws SetupError if the URL is invalid or has an unsupported parameter */
export function parseDatabaseUrl(type: DatabaseType, text: string): DatabaseUrl {
  const syntax = syntaxes[type];
  const match = /\p{Cc}/u.test(text.trim()) ? null : urlPattern.exec(text.trim());
  const [, scheme = "", user, password, host = "", port, database, query = ""] = match ?? [];
  if (!syntax.schemes.includes(scheme.toLowerCase())) {
    const form = `${syntax.schemes[0]}://USER:PASSWORD@HOST:PORT/DATABASE`;
    throw invalid(`expected ${form}, with special characters such as / ? # @ percent-encoded`);
  }
  const address = /^\[(.*)\]$/.exec(host)?.[1];
  if (address !== undefined && !isIPv6(decoded(address))) throw invalid("expected an IPv6 address in the brackets");
  if (host.includes(",")) throw invalid("expected one host");
  const parts: Partial<Record<UrlPart, string>> = {};
  const authority = Object.entries({ user, password, host: address ?? host, port, database });
  for (const [part, value = ""] of authority) if (value !== "") parts[part as UrlPart] = decoded(value);
  // As in libpq, a parameter replaces a part of the authority: `mysql://ann@localhost/plant?socket=/run/mysqld.sock`.
  return checked({ ...parts, ...parametersOf(query, syntax) }, syntax);
}

function parametersOf(query: string, { parameters }: UrlSyntax): DatabaseUrl {
  const parts: Partial<Record<UrlPart, string>> = {};
  for (const [index, pair] of query.split("&").entries()) {
    if (pair === "") continue;
    const [, given = "", value = ""] = /^([^=]*)=(.*)$/.exec(pair) ?? [];
    const name = decoded(given).toLowerCase();
    const part = Object.hasOwn(parameters, name) ? parameters[name] : undefined;
    if (part === undefined) {
      throw invalid(`parameter ${index + 1} is unknown; expected one of ${Object.keys(parameters).join(", ")}`);
    }
    if (part in parts) throw invalid(`${name} is set twice`);
    if (value === "") throw invalid(`${name} is empty`);
    parts[part] = decoded(value);
    if (name === "socket" && !isAbsolute(parts[part])) throw invalid("socket: expected an absolute path");
  }
  return parts;
}

function checked(url: DatabaseUrl, syntax: UrlSyntax): DatabaseUrl {
  const { port = "1", mode, ca_file, cert_file, key_file } = url;
  if (!/^[1-9]\d*$/.test(port) || Number(port) > 65_535) throw invalid("expected a port from 1 to 65535");
  const paths = [ca_file === "system" ? undefined : ca_file, cert_file, key_file];
  if (paths.some((path) => path !== undefined && !isAbsolute(path))) {
    throw invalid("expected absolute paths for certificates and keys; the tls section also accepts relative paths");
  }
  if (mode === undefined) return url;
  const spelling = (name: string): string => name.toLowerCase().replaceAll("_", "-");
  const known = modes.find((name, index) => [name, spelling(syntax.modes[index] ?? "")].includes(spelling(mode)));
  if (known !== undefined) return { ...url, mode: known };
  throw invalid(`expected one of the TLS modes ${syntax.modes.join(", ")}; a fallback to plain text is not supported`);
}

/** The password of a valid database URL, an empty string if it has none, or null for any other text. */
export function databasePassword(text: string): string | null {
  try {
    return parseDatabaseUrl(/^\s*postgres/i.test(text) ? "postgresql" : "mysql", text).password ?? "";
  } catch {
    // The caller treats the text like any other secret URL.
    return null;
  }
}

function decoded(text: string): string {
  try {
    const value = decodeURIComponent(text);
    // A NUL would end the field in the handshake, and start the next field.
    if (!value.includes("\0")) return value;
  } catch {
    // Reported below.
  }
  throw invalid("invalid percent-encoding; write a percent sign as %25");
}

function invalid(problem: string): SetupError {
  return new SetupError(`url: ${problem}`);
}
