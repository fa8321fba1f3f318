// The thread that reads and updates a broker's checkpoint, so that the disk never blocks the event loop.
import { parentPort, workerData } from "node:worker_threads";
import { freeBuffer, isError, systemCode } from "../../../foundation/base/mod.ts";
import { CheckpointDatabase } from "./checkpoint-database.ts";
import type { ThreadCall, ThreadData, ThreadMessage } from "./checkpoint-host.ts";
import { asBuffer, ownCopy } from "./entries.ts";

function send(message: ThreadMessage, transferred: ArrayBuffer[] = []): void {
  parentPort?.postMessage(message, transferred);
}

/** The whole buffer counts toward the receiver's next full garbage collection, which is slow with a large fleet. */
function trimmed(bytes: Uint8Array): Buffer {
  if (bytes.length * 2 >= bytes.buffer.byteLength) return asBuffer(bytes);
  const copy = ownCopy(bytes);
  freeBuffer(bytes.buffer as ArrayBuffer);
  return copy;
}

const { folder, tolerance } = workerData as ThreadData;
const database = new CheckpointDatabase(folder, tolerance, (key, omitted) => send({ kind: "corrupt", key, omitted }));

parentPort?.on("message", ({ id, call }: ThreadCall) => {
  try {
    const result = database.run(call);
    if (result === null || "firstLog" in result) send({ kind: "result", id, result });
    else {
      const bytes = trimmed("count" in result ? result.bytes : result);
      const sent = "count" in result ? { ...result, bytes } : bytes;
      send({ kind: "result", id, result: sent }, [bytes.buffer as ArrayBuffer]);
    }
  } catch (error) {
    const code = systemCode(error) ?? "";
    send({ kind: "error", id, code, message: isError(error) ? error.message : String(error) });
  }
  if (call.kind === "apply") freeBuffer(call.changes.buffer as ArrayBuffer);
  if (call.kind === "close") parentPort?.close();
});

send({ kind: "ready" });
