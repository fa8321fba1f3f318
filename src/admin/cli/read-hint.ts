import { AkasaError } from "../../foundation/base/mod.ts";
import { type ApiOptions, callApi } from "./api-connection.ts";
import { CommandError } from "./report-error.ts";

/** Reads a route after a command has made its change. Returns null on failure, as with an older broker. */
export async function readHint<Body>(options: ApiOptions, path: string): Promise<Body | null> {
  try {
    return (await (await callApi(options, path)).json()) as Body;
  } catch (error) {
    if (error instanceof CommandError || error instanceof AkasaError) return null;
    throw error;
  }
}
