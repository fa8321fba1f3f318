// Entry point of the thread of a rule with `thread: true`. See thread-guest.ts.
import { on } from "node:events";
import { parentPort, workerData } from "node:worker_threads";

import {
  assert,
  errorSummary,
  FaultLogger,
  type LogFields,
  nextTurn,
  systemClock,
} from "../../../foundation/base/mod.ts";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { bufferOf } from "../decoders/decoded-value.ts";
import { GuestTrap } from "./guest.ts";
import type { GuestMessage } from "./guest-message.ts";
import { LiveGuest } from "./live-guest.ts";
import type { GuestEvent, GuestRequest, GuestResponse, GuestThreadData } from "./thread-guest.ts";

assert(parentPort !== null, "this program runs in a worker thread");
const requests = on(parentPort, "message") as AsyncIterable<[[id: number, request: GuestRequest]]>;
const { options, version } = workerData as GuestThreadData;
const guest = version === null ? await LiveGuest.open(options) : new LiveGuest(options, version);

function post(event: GuestEvent): void {
  parentPort?.postMessage(event);
}

function postVersion(): void {
  post({ kind: "version", digest: guest.digest, dataDigest: guest.dataDigest });
}

function forward(level: "debug" | "info" | "warn" | "error"): (text: string, fields?: LogFields) => void {
  return (text, fields) => post({ kind: "log", level, text, fields, faults: logger.faults });
}

const logger: FaultLogger = new FaultLogger({
  debug: forward("debug"),
  info: forward("info"),
  warn: forward("warn"),
  error: forward("error"),
});
const services = { clock: systemClock, logger };

function run(given: GuestMessage): GuestResponse {
  try {
    const message = { ...given, payload: bufferOf(given.payload), properties: bufferOf(given.properties) };
    const results = guest.run([message], services)?.map((result) => ({
      ...result,
      // A pooled buffer would be sent with its whole pool.
      payload: result.payload && bufferOf(new Uint8Array(result.payload)),
    }));
    return { kind: "results", results: results ?? null };
  } catch (error) {
    if (!(error instanceof GuestTrap)) throw error;
    return { kind: "trap", reason: error.reason, message: error.message, summary: errorSummary(error) };
  }
}

function handle(request: GuestRequest): GuestResponse {
  if (request.kind === "run") return run(request.message);
  if (request.kind === "handOver") return { kind: "state", state: guest.handOver() };
  if (request.kind === "takeOver") guest.takeOver(request.state);
  return { kind: "done" };
}

await guest.watch(services, postVersion);
postVersion();
// On a shared core, the clients' thread comes first.
lowerThreadPriority(5);
for await (const [[id, request]] of requests) {
  const respond = (): void => post({ kind: "response", id, response: handle(request) });
  // The active version handles messages while the next version is compiled.
  if (request.kind === "reload") void guest.reload().then(respond);
  else respond();
  // A long queue must not starve the file watcher.
  await nextTurn();
}
