import { once } from "node:events";
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../foundation/base/mod.ts";
import { loadMesh } from "../../mqtt/mesh/mod.ts";
import { runShardThread } from "./run-shard-thread.ts";
import type { ThreadData } from "./shard-thread-message.ts";

// Entry point of a shard thread.

assert(parentPort !== null, "a shard thread has a parent thread");
// Load the mesh now, so that a spare thread does not load it during a failover.
await loadMesh();
// A spare thread receives its startup data later; see `SpareThread`.
const data = (workerData ?? (await once(parentPort, "message"))[0]) as ThreadData;
await runShardThread({}, { data, port: parentPort });
