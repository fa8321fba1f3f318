import { parentPort, workerData } from "node:worker_threads";
import { assert, systemClock } from "../../../foundation/base/mod.ts";
import { BatchMarker } from "./batch-mark.ts";
import { runFlowThread } from "./run-flow-thread.ts";
import { UnhandledErrorTracker } from "./unhandled-errors.ts";
import { ThreadHeartbeat } from "./thread-heartbeat.ts";
import type { FlowThreadData } from "./thread-message.ts";
import { importSinks } from "../sinks/plugin-sinks.ts";

// Entry point of the flow thread.

assert(parentPort !== null, "the flow thread must run as a worker");
const unhandledErrors = new UnhandledErrorTracker(systemClock);
process.on("unhandledRejection", (reason) => unhandledErrors.unhandled(reason));
process.on("uncaughtException", (error) => unhandledErrors.uncaught(error));
const { heartbeat, marks, sinks } = workerData as FlowThreadData;
await importSinks(sinks);
const marker = new BatchMarker(marks);
runFlowThread(parentPort, new ThreadHeartbeat(heartbeat), systemClock, { unhandledErrors, marker });
