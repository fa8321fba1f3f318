// Entry point of the worker thread that reads the configuration for a reload; see read-config.ts.

import { parentPort, workerData } from "node:worker_threads";
import { errorDetail } from "../../foundation/base/mod.ts";
import { loadConfig } from "../../foundation/config/mod.ts";
import { type ConfigAnswer, readConfigOf } from "./read-config.ts";

function tryRead(file: string | null): ConfigAnswer {
  try {
    const { config, warnings } = loadConfig({ file: file ?? undefined, env: process.env, hasStartDefaults: true });
    return { read: readConfigOf(config, warnings) };
  } catch (error) {
    return { problem: errorDetail(error) };
  }
}

parentPort?.postMessage(tryRead(workerData as string | null));
