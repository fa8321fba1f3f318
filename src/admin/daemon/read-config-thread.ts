// Entry point of the worker thread that reads the configuration for a reload; see read-config.ts.

import { parentPort, workerData } from "node:worker_threads";
import { loadConfig } from "../../foundation/config/mod.ts";
import { type ConfigAnswer, readConfigOf } from "./read-config.ts";

function tryRead(file: string | null): ConfigAnswer {
  try {
    const { config, warnings } = loadConfig({ file: file ?? undefined, env: process.env, hasStartDefaults: true });
    return { read: readConfigOf(config, warnings) };
  } catch (error) {
    return { problem: error instanceof Error ? error.message : String(error) };
  }
}

parentPort?.postMessage(tryRead(workerData as string | null));
