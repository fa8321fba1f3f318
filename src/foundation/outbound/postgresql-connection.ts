import { Socket } from "node:net";
import type * as PostgresqlLibrary from "pg";
import type { Client, ClientConfig } from "pg";
import { databaseLogin, type DatabaseSettings } from "./database-login.ts";
import { optionalLibrary } from "./installed-packages.ts";
import { postgresqlSetupErrorOr } from "./postgresql-errors.ts";
import { readTls } from "./tls.ts";

/** Loads the library. @throws SetupError with installation instructions if it is missing */
export function postgresqlLibrary(): Promise<typeof PostgresqlLibrary> {
  return optionalLibrary("pg", () => import("pg"));
}

/** Connects, and returns the result of `use`. The connection is closed if that fails. */
export async function connectPostgresql<Result>(
  { connection, signal }: { readonly connection: DatabaseSettings; readonly signal: AbortSignal },
  use: (client: Client, socket: Socket) => Promise<Result>,
): Promise<Result> {
  const { default: library } = await postgresqlLibrary();
  const { host, port, database, user, password, applicationName, tls } = databaseLogin("postgresql", connection);
  const anyName = tls?.verify_hostname === false ? { checkServerIdentity: (): undefined => undefined } : {};
  const ssl = tls === null ? false : { ...readTls(tls), ...anyName, rejectUnauthorized: true };
  const application = applicationName === null ? {} : { application_name: applicationName };
  // Create the socket here, because the library cannot drop a connection with a hung query.
  const name = host.startsWith("/") ? host : (tls?.server_name ?? host);
  const socket = name === host ? new Socket() : new FixedSocket(host, port);
  const client = new library.Client({
    host: name,
    port,
    database,
    user,
    password,
    ssl,
    ...(connection.read_environment === false ? withoutEnvironment(password) : {}),
    ...application,
    stream: () => socket,
  });
  // A connection lost while idle is detected at the next write.
  client.on("error", () => {});
  const stop = (): void => void socket.destroy();
  signal.addEventListener("abort", stop);
  try {
    await client.connect();
    return await use(client, socket);
  } catch (error) {
    socket.destroy();
    throw postgresqlSetupErrorOr(error);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

/** The library replaces each empty setting from the environment, so these settings must not be empty. */
function withoutEnvironment(password: string): ClientConfig {
  // Older connection poolers reject `options`, so it is only sent to displace the variable.
  const options = process.env["PGOPTIONS"] === undefined ? {} : { options: " " };
  return { password: () => password, application_name: "akasa", ...options };
}

/** Connects to one address, whatever host the library names. The library always sends its host as SNI. */
class FixedSocket extends Socket {
  readonly #address: { readonly host: string; readonly port: number };

  constructor(host: string, port: number) {
    super();
    this.#address = { host, port };
  }

  override connect(): this {
    return super.connect(this.#address);
  }
}
