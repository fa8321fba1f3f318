// Reads a model file and validates it in a thread, because even loading a model can hang or crash.
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { basename } from "node:path";

import { AkasaError, errorDetail, systemClock, systemReason } from "../../../foundation/base/mod.ts";
import { TaskWorker } from "../../../foundation/async/mod.ts";
import { modelFileProblem, savedModelProblem } from "../../../foundation/config/mod.ts";
import { missingPackage, missingPackageText } from "../../../foundation/outbound/mod.ts";
import type { Signature } from "./signature.ts";

/** The `workerData` of the thread that validates a model. */
export interface ModelCheck {
  readonly bytes: Uint8Array;
  readonly memoryMegabytes: number;
}

interface Findings {
  readonly signature: Signature;
  readonly hasIndependentRows: boolean;
}

/** One validated version of a model. A restarted thread loads these bytes, whatever the file contains by then. */
export interface ModelVersion extends ModelCheck, Findings {
  /** SHA-256 of the file. */
  readonly digest: string;
}

const [loadSeconds, batchTestSeconds] = [600, 10];

const program = new URL(`./model-check-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);

/** An upload is read twice: to accept it, and to activate it. The key is the digest and the memory limit. */
const recentFindings = new Map<string, Findings>();
const recentMax = 64;

/** Returns how to install the runtime, or null if it is installed. */
export function missingRuntime(): string | null {
  const name = missingPackage("onnxruntime-web", import.meta.dirname);
  return name === null ? null : missingPackageText(name);
}

/** @throws AkasaError if the file cannot be read, or the model cannot run */
export async function readModel(file: string, memoryMegabytes: number): Promise<ModelVersion> {
  if (memoryMegabytes < 16) throw invalid(file, "needs a `memory_mb` of at least 16");
  const { bytes, digest } = await readShared(file, memoryMegabytes);
  const problem = modelFileProblem(bytes, basename(file));
  if (problem !== null) throw invalid(file, problem);
  const missing = missingRuntime();
  if (missing !== null) throw new AkasaError("file_unreadable", missing);
  const check = { bytes, memoryMegabytes };
  const key = `${digest} ${memoryMegabytes}`;
  try {
    const findings = recentFindings.get(key) ?? (await examine(check));
    if (recentFindings.size === recentMax) recentFindings.clear();
    recentFindings.set(key, findings);
    return { digest, ...check, ...findings };
  } catch (error) {
    throw invalid(file, `cannot be loaded: ${errorDetail(error)}`);
  }
}

function invalid(file: string, problem: string): AkasaError {
  return new AkasaError("file_malformed", `${file} ${problem}`);
}

/** Reads into memory that threads share. Copies and hashes in chunks, so that a large file does not block clients. */
async function readShared(file: string, memoryMegabytes: number): Promise<Pick<ModelVersion, "bytes" | "digest">> {
  try {
    const stats = await stat(file);
    if (stats.isDirectory()) throw invalid(file, savedModelProblem(basename(file)));
    if (stats.size === 0) throw invalid(file, "is not an ONNX model: it is empty");
    // The runtime holds the file and the weights at the same time.
    if (stats.size > (memoryMegabytes * 2 ** 20) / 2) {
      throw invalid(file, `is larger than half of the model's memory; raise \`memory_mb\` (now ${memoryMegabytes})`);
    }
    const [bytes, hash] = [new Uint8Array(new SharedArrayBuffer(stats.size)), createHash("sha256")];
    let length = 0;
    for await (const chunk of createReadStream(file, { end: stats.size - 1 }) as AsyncIterable<Buffer>) {
      bytes.set(chunk, length);
      hash.update(chunk);
      length += chunk.length;
    }
    return { bytes: bytes.subarray(0, length), digest: hash.digest("hex") };
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw new AkasaError("file_unreadable", `${file} cannot be read (${systemReason(error)})`, { cause: error });
  }
}

async function examine(workerData: ModelCheck): Promise<Findings> {
  const worker = new TaskWorker<null, unknown>({ program, name: "model", workerData });
  try {
    const signature = (await within(loadSeconds, worker.nextResult())) as Signature;
    // A model that fails or hangs on test rows may still work on messages, one at a time.
    const result = await within(batchTestSeconds, worker.run(null)).catch(() => "unknown");
    return {
      signature: { ...signature, rowsInteract: result === "interacting" },
      hasIndependentRows: result === "independent",
    };
  } finally {
    void worker.terminate();
  }
}

function within(seconds: number, result: Promise<unknown>): Promise<unknown> {
  const { promise, reject } = Promise.withResolvers();
  const timer = systemClock.after(seconds * 1000, () => reject(new Error(`it takes more than ${seconds} s`)));
  return Promise.race([result, promise]).finally(() => timer.cancel());
}
