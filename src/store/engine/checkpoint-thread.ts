// The thread that reads and updates a broker's checkpoint, so that the disk never blocks the event loop.
import { parentPort, workerData } from "node:worker_threads";
import { freeBuffer, isError, systemCode } from "../../base/mod.ts";
import { CheckpointDatabase } from "./checkpoint-database.ts";
import type { ThreadCall, ThreadData, ThreadMessage } from "./checkpoint-host.ts";

function send(message: ThreadMessage, transferred: ArrayBuffer[] = []): void {
  parentPort?.postMessage(message, transferred);
}

const { folder, skipsCorrupt } = workerData as ThreadData;
const database = new CheckpointDatabase(
  folder,
  skipsCorrupt ? (key, omitted) => send({ kind: "corrupt", key, omitted }) : null,
);

parentPort?.on("message", ({ id, call }: ThreadCall) => {
  try {
    const result = database.run(call);
    const bytes = result === null || "firstLog" in result ? null : "count" in result ? result.bytes : result;
    send({ kind: "result", id, result }, bytes === null ? [] : [bytes.buffer as ArrayBuffer]);
  } catch (error) {
    const code = systemCode(error) ?? "";
    send({ kind: "error", id, code, message: isError(error) ? error.message : String(error) });
  }
  if (call.kind === "apply") freeBuffer(call.changes.buffer as ArrayBuffer);
  if (call.kind === "close") parentPort?.close();
});

send({ kind: "ready" });
