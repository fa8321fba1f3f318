import { createPublicKey } from "node:crypto";
import { createConnection as createSocket, isIPv4, type Socket } from "node:net";
import { isAbsolute } from "node:path";
import type * as MysqlLibrary from "mysql2/promise";
import type { Connection, ConnectionOptions } from "mysql2/promise";
import { AkasaError, readPemFile } from "../base/mod.ts";
import { databaseLogin, type DatabaseSettings } from "./database-login.ts";
import { optionalLibrary } from "./installed-packages.ts";
import { mysqlSetupErrorOr } from "./mysql-errors.ts";
import { SetupError } from "./setup-error.ts";
import { readTls } from "./tls.ts";

/** The `mysql` section of a connection. */
export interface MysqlSettings extends DatabaseSettings {
  readonly socket: string | null;
  readonly server_public_key_file: string | null;
  readonly allow_public_key_retrieval: boolean | null;
}

/** An open connection and its socket. */
export interface MysqlConnection {
  readonly connection: Connection;
  readonly socket: Socket;
}

/** How a new connection is prepared. */
export interface MysqlSession {
  /** Runs first on the connection. */
  readonly setupSql: string;
  /** True: one query may contain several statements. */
  readonly multipleStatements: boolean;
}

/** Loads the library. @throws SetupError with installation instructions if it is missing */
export function mysqlLibrary(): Promise<typeof MysqlLibrary> {
  return optionalLibrary("mysql2", () => import("mysql2/promise"));
}

/** Connects, and returns the result of `use`. The connection is closed if that fails. */
export async function connectMysql<Result>(
  { connection: settings, signal }: { readonly connection: MysqlSettings; readonly signal: AbortSignal },
  { setupSql, multipleStatements }: MysqlSession,
  use: (connected: MysqlConnection) => Promise<Result>,
): Promise<Result> {
  const library = await mysqlLibrary();
  const { host, port, database, user, password, tls } = databaseLogin("mysql", settings);
  const path = settings.socket ?? (isAbsolute(host) ? host : null);
  const protection = passwordProtection(settings, host, path);
  if (tls !== null && tls.alpn.length > 0) throw new SetupError("tls.alpn: MySQL connections do not support ALPN");
  const name = tls?.server_name ?? host;
  // The library does not verify the host name by default.
  const ssl =
    tls === null ? {} : { ssl: { ...readTls(tls), rejectUnauthorized: true, verifyIdentity: tls.verify_hostname } };
  // Create the socket here, because the library cannot abort a pending connection attempt.
  const socket = path === null ? createSocket({ host, port, noDelay: true }) : createSocket({ path });
  // The library passes the host to Node.js only if it is not an IP address. Without this, the certificate would be
  // checked against "localhost".
  if (path === null || name !== host) Object.assign(socket, { _host: name });
  const stop = (): void => void socket.destroy();
  signal.addEventListener("abort", stop);
  try {
    const login = { host: name, port, database, user, password, charset: "utf8mb4", timezone: "Z", ...ssl };
    // The server has no reason to ask for a local file.
    const protocol = { multipleStatements, flags: ["-LOCAL_FILES"] };
    const connection = await library.createConnection({ ...login, ...protection, ...protocol, stream: () => socket });
    // A connection lost while idle is detected at the next write.
    connection.on("error", () => {});
    await connection.query(setupSql);
    return await use({ connection, socket });
  } catch (error) {
    socket.destroy();
    throw mysqlSetupErrorOr(error);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

/**
 * At the first login after a restart, `caching_sha2_password` needs the password itself. The library sends it over TLS
 * or a Unix socket, and otherwise encrypts it with the server's RSA key. An attacker on the path could substitute a key
 * that is retrieved from the server, so by default that is only done over loopback.
 */
function passwordProtection(settings: MysqlSettings, host: string, path: string | null): ConnectionOptions {
  if (path !== null) return { socketPath: path };
  const { server_public_key_file: keyFile, allow_public_key_retrieval: mayRetrieve } = settings;
  if (keyFile !== null) return { serverPublicKey: readPublicKey(keyFile) };
  const isLoopback = host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
  return { allowPublicKeyRetrieval: mayRetrieve ?? isLoopback };
}

function readPublicKey(path: string): string {
  try {
    return createPublicKey(readPemFile(path)).export({ type: "spki", format: "pem" });
  } catch (error) {
    const reason = error instanceof AkasaError ? error.message : "expected a public key in PEM format";
    throw new SetupError(`server_public_key_file: ${reason}`, { cause: error });
  }
}
