// The keys of connections to other servers, which flows and authenticators share.

import { type KeySchema, type KeySchemas, section } from "./key-schema.ts";

/** The keys of the `tls` section of a connection. */
export const clientTlsKeys = {
  ca_file: {
    type: ["string", "null"],
    default: null,
    description: "CA certificates to trust instead of the public CAs built into Node.js.",
  },
  ca_dir: {
    type: ["string", "null"],
    default: null,
    description: "Folder with CA certificates (*.pem, *.crt, *.cer, *.0), used like ca_file.",
  },
  system_ca: { type: "boolean", default: false, description: "Trust the CA store of the operating system." },
  cert_file: { type: ["string", "null"], default: null, description: "Client certificate." },
  key_file: { type: ["string", "null"], default: null, description: "Client private key." },
  server_name: {
    type: ["string", "null"],
    default: null,
    pattern: "^[^\\s/@]+$",
    expects: "a host name",
    description: "Name that is sent as SNI and that the certificate must match. null: the host.",
  },
  alpn: {
    type: "array",
    items: { type: "string", pattern: "^[!-~]{1,255}$", expects: "a protocol name", description: "Protocol." },
    default: [],
    description: "Protocols to offer with ALPN.",
  },
} as const;

/** The schema of `tls`. Null disables TLS. */
export const tlsKey: KeySchema = {
  ...section("TLS; the server's certificate is always checked.", clientTlsKeys),
  type: ["object", "null"],
  default: null,
};

/** The additional keys of the `tls` section of a database connection. */
export const databaseTlsKeys = {
  verify_hostname: {
    type: "boolean",
    default: true,
    description: "false: accept any name in a certificate that the CA of ca_file or ca_dir has signed.",
  },
} as const;

/** The schema of `tls` for a database. */
export const databaseTlsKey: KeySchema = { ...tlsKey, properties: { ...clientTlsKeys, ...databaseTlsKeys } };

/** The keys that PostgreSQL and MySQL share, except `tls`. */
export const databaseLoginKeys = {
  url: {
    type: ["string", "null"],
    default: null,
    secret: true,
    description: "Connection URL. The other keys add what it does not set.",
  },
  host: { type: ["string", "null"], default: null, description: "Name, address or Unix socket. null: 127.0.0.1." },
  port: {
    type: ["integer", "null"],
    minimum: 1,
    maximum: 65_535,
    default: null,
    description: "Server port. null: 5432 for PostgreSQL, 3306 for MySQL.",
  },
  database: { type: ["string", "null"], default: null, description: "Database." },
  user: { type: ["string", "null"], default: null, description: "User." },
  password: { type: "string", default: "", secret: true, description: "Password." },
} as const;

/** The additional keys of a MySQL connection. */
export const mysqlLoginKeys = {
  socket: { type: ["string", "null"], default: null, description: "Path of a Unix socket, instead of host and port." },
  server_public_key_file: {
    type: ["string", "null"],
    default: null,
    description: "The server's public_key.pem, which encrypts the password on a connection without TLS.",
  },
  allow_public_key_retrieval: {
    type: ["boolean", "null"],
    default: null,
    description: "Without TLS, ask the server for its public key, unverified. null: only over loopback.",
  },
} as const;

/** All keys of a PostgreSQL connection. */
export const databaseKeys: KeySchemas = { ...databaseLoginKeys, tls: databaseTlsKey };

/** All keys of a MySQL connection. */
export const mysqlConnectionKeys: KeySchemas = { ...databaseKeys, ...mysqlLoginKeys };
