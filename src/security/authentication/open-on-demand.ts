// Opens the authenticators whose code is loaded on demand, which keeps the startup of other brokers fast.

import type { Clock } from "../../foundation/base/mod.ts";
import type { CallOutConfig } from "../../foundation/config/mod.ts";
import type { Authenticator } from "./authenticator.ts";
import type { DatabaseDependencies, UserDatabase } from "./database/authenticator.ts";
import type { TextAnswer, TextRequest } from "./fetch-text.ts";
import type { CallOutDependencies } from "./call-out/authenticator.ts";
import type { ScramAuthenticator } from "./scram/authenticator.ts";

/**
 * Opens an HTTP authenticator.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`, `config_invalid`
 */
export async function openCallOut(
  options: CallOutConfig,
  services: Omit<CallOutDependencies, "bearer">,
): Promise<Authenticator> {
  const { CallOutAuthenticator } = await import("./call-out/authenticator.ts");
  const { openBearer } = await import("./call-out/bearer.ts");
  const bearer = options.bearer_file === null ? null : await openBearer(options.bearer_file, services);
  return new CallOutAuthenticator(options, { ...services, bearer });
}

/**
 * Opens an SQL authenticator. The database server need not be running.
 *
 * @throws AkasaError `config_invalid`
 */
export async function openDatabaseAuthenticator(
  database: UserDatabase,
  services: DatabaseDependencies,
): Promise<Authenticator> {
  const { DatabaseAuthenticator } = await import("./database/authenticator.ts");
  return DatabaseAuthenticator.open(database, services);
}

/** Calls `fetchText`, which is loaded at the first request. */
export async function askServer(request: TextRequest, clock: Clock): Promise<TextAnswer> {
  const { fetchText } = await import("./fetch-text.ts");
  return fetchText(request, clock);
}

/** Calls `ScramAuthenticator.open`. */
export async function openScram(...args: Parameters<typeof ScramAuthenticator.open>): Promise<ScramAuthenticator> {
  const loaded = await import("./scram/authenticator.ts");
  return loaded.ScramAuthenticator.open(...args);
}
