import { parentPort } from "node:worker_threads";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { fileChanges } from "./file-changes.ts";
import type { FileAnswer, FileTask } from "./file-thread.ts";

lowerThreadPriority();

async function answerOf({ name, args }: FileTask): Promise<FileAnswer> {
  try {
    // The caller's types guarantee that the arguments match the change.
    const change = fileChanges[name] as (args: unknown) => unknown;
    return { kind: "done", result: await change(args) };
  } catch (error) {
    if (error instanceof AkasaError) return { kind: "failed", code: error.code, message: error.message };
    throw error;
  }
}

parentPort?.on("message", (task: FileTask) => void answerOf(task).then((answer) => parentPort?.postMessage(answer)));
