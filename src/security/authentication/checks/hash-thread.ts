// Entry point of a password hashing thread; see hash-threads.ts.

import { isUtf8 } from "node:buffer";
import { parentPort } from "node:worker_threads";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { matchesNow } from "../password-hash.ts";
import type { HashTask } from "./hash-threads.ts";

// The event loop gets about twice as much of a shared core. A lower priority would let other programs starve logins.
lowerThreadPriority(3);

async function matches({ password, hashing, salt, hash }: HashTask): Promise<boolean> {
  if (hashing.kind !== "bcrypt") {
    return matchesNow(password, { hashing, salt: Buffer.from(salt), hash: Buffer.from(hash) });
  }
  const { compareSync } = await import("bcryptjs");
  // The library takes only text, and decoding other bytes would make different passwords equal.
  return compareSync(Buffer.from(password).toString(), Buffer.concat([salt, hash]).toString()) && isUtf8(password);
}

// A rejection ends the thread, which rejects the task.
parentPort?.on("message", (task: HashTask) => void matches(task).then((result) => parentPort?.postMessage(result)));
