import { parentPort, workerData } from "node:worker_threads";

import type { GuestImage } from "./guest-image.ts";
import type { CompileTask, ImageTask } from "./read-module.ts";
import { startedImage, compileAndStart } from "./compile-and-start.ts";

// Entry point of a short-lived worker that compiles one module, or starts a compiled module to take its image. The
// compiled module is shared with the parent thread.

const task = workerData as CompileTask | ImageTask;

/** The image's memory is transferred, because copying it would block the receiver. */
function reply(result: unknown, image: GuestImage | null): void {
  parentPort?.postMessage(result, image === null ? [] : [image.blocks.buffer as ArrayBuffer]);
}

if ("program" in task) {
  const image = startedImage(task.program, task.output);
  reply(image, image);
} else {
  const result = compileAndStart(task);
  reply(result, "image" in result ? result.image : null);
}
