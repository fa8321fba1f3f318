import { parentPort, workerData } from "node:worker_threads";
import { exportLines } from "../../../storage/archive/mod.ts";
import { AkasaError, errorDetail } from "../../../foundation/base/mod.ts";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { settleStore } from "../../../server/broker/mod.ts";
import { StoreView } from "../../../storage/store/mod.ts";
import type { BackupAnswer, BackupTask } from "./backup.ts";

/** Characters per chunk. */
const chunkCharacters = 256 * 1024;

const { config, folder } = workerData as BackupTask;

lowerThreadPriority();

let lost = 0;
const reports = { onLost: (messages: number): void => void (lost += messages) };
const lines = linesOfStore();

/** Yields the export without its header line, which `backupOf` has already sent. */
async function* linesOfStore(): AsyncGenerator<string> {
  await using view = await StoreView.ofRunning(config.data_dir, folder, { skipsAll: true });
  const found = exportLines(view, reports);
  try {
    await found.next();
    yield* found;
    return;
  } catch (error) {
    // The view has transfers between shards in flight, which must be settled first.
    if (!(error instanceof AkasaError) || error.code !== "usage") throw error;
  }
  await settleStore(view, { ...config, durability: "local", shards: 1, cluster: null });
  const settled = exportLines(view, reports);
  await settled.next();
  yield* settled;
}

async function nextText(): Promise<{ readonly text: string; readonly isLast: boolean }> {
  let text = "";
  while (text.length < chunkCharacters) {
    const { value, done } = await lines.next();
    if (done === true) return { text, isLast: true };
    text += `${value}\n`;
  }
  return { text, isLast: false };
}

parentPort?.on("message", () => {
  nextText().then(
    ({ text, isLast }) => {
      const bytes = new TextEncoder().encode(text);
      parentPort?.postMessage({ kind: "part", bytes, isLast, lost } satisfies BackupAnswer, [bytes.buffer]);
    },
    (error: unknown) => {
      parentPort?.postMessage({ kind: "failed", message: errorDetail(error) } satisfies BackupAnswer);
    },
  );
});
