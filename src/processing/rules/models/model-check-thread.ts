// Entry point of the thread that validates a model. See read-model.ts.
import { once } from "node:events";
import { parentPort, workerData } from "node:worker_threads";

import { assert } from "../../../foundation/base/mod.ts";
import { ModelSession } from "./model-session.ts";
import type { ModelCheck } from "./read-model.ts";
import { testRows } from "./row-independence.ts";

assert(parentPort !== null, "this program runs in a worker thread");
const { bytes, memoryMegabytes } = workerData as ModelCheck;
const session = await ModelSession.load(bytes, memoryMegabytes);
parentPort.postMessage(session.signature);
await once(parentPort, "message");
parentPort.postMessage(await testRows(session));
