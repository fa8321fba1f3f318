// Finds the broker that runs on this machine, and sends it requests through its control channel.

import { existsSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { resolve } from "node:path";
import { Readable } from "node:stream";
import { AkasaError, nodeHttp, readTextFile, systemClock } from "../../foundation/base/mod.ts";
import { installed, inWorkingDirectory, readYaml } from "../../foundation/config/mod.ts";
import { connectControlChannel, type ControlKey, readControlKey } from "../daemon/mod.ts";

/** A broker on this machine. */
export interface LocalBroker {
  readonly dataDirectory: string;
  readonly key: ControlKey;
}

/**
 * The data directories in which to look for a broker. The installed service is left out if the working directory has
 * its own broker, even a stopped one: a command for that broker must not change the service.
 */
export function localDirectories(given: string | undefined): readonly string[] {
  const named = given ?? process.env["AKASA_DATA_DIR"];
  if (named !== undefined) return [resolve(named)];
  const hasOwn = Object.values(inWorkingDirectory).some((path) => existsSync(path));
  const { file, dataDirectory } = hasOwn ? inWorkingDirectory : installed;
  const configured = dataDirectoryIn(file);
  return [
    ...new Set(
      configured === null ? [resolve(dataDirectory)] : [resolve(file, "..", configured), resolve(dataDirectory)],
    ),
  ];
}

function dataDirectoryIn(file: string): string | null {
  try {
    const value = readYaml(readTextFile(file, { bytesMax: 32 * 1024 * 1024 })).values["data_dir"];
    return typeof value === "string" ? value : null;
  } catch (error) {
    if (error instanceof AkasaError) return null;
    throw error;
  }
}

/**
 * Returns the broker of the first directory that has a key file, or null.
 * @throws AkasaError `file_unreadable`, `file_malformed`
 */
export function findLocalBroker(given?: string): LocalBroker | null {
  for (const dataDirectory of localDirectories(given)) {
    const key = readControlKey(dataDirectory);
    if (key !== null) return { dataDirectory, key };
  }
  return null;
}

/** A request for {@link fetchLocal}. */
export interface LocalRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/**
 * Like `fetch`, which cannot use a local socket.
 * @throws the error of the connection
 */
export async function fetchLocal({ key }: LocalBroker, url: URL, { body, ...head }: LocalRequest): Promise<Response> {
  const socket = await connectControlChannel(key, systemClock).catch((error: NodeJS.ErrnoException) => {
    if (!["ECONNREFUSED", "ENOENT"].includes(error.code ?? "")) throw error;
    throw new Error("the broker is not running, or is still starting");
  });
  const length = body === undefined ? {} : { "content-length": String(Buffer.byteLength(body)) };
  const options = { ...head, headers: { ...head.headers, ...length }, createConnection: (): Socket => socket };
  const message = await new Promise<IncomingMessage>((received, reject) => {
    nodeHttp().request(url, options, received).on("error", reject).end(body);
  });
  const { statusCode: status = 500, headersDistinct } = message;
  const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
    name,
    values.join(", "),
  ]);
  if (status !== 204 && status !== 304)
    return new Response(Readable.toWeb(message) as ReadableStream, { status, headers });
  message.resume();
  return new Response(null, { status, headers });
}
