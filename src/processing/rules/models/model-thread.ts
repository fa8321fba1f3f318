// Entry point of a thread that loads and runs models. See model-runtime.ts.
import { parentPort, workerData } from "node:worker_threads";

import { assert, errorSummary, systemClock } from "../../../foundation/base/mod.ts";
import { lowerThreadPriority } from "../../../foundation/async/mod.ts";
import { respondToBatch } from "../thread/serve-batches.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { ModelRequest, ModelResponse, ModelResults, RuleSource } from "./model-requests.ts";
import { ModelSession, startRuntime } from "./model-session.ts";
import { testRows } from "./row-independence.ts";
import { RuleJobs } from "./rule-jobs.ts";

assert(parentPort !== null, "this program runs in a worker thread");
const port = parentPort;
const runtime = await startRuntime(workerData as number);
const models = new Map<number, { readonly session: ModelSession; readonly rules: Map<string, RuleJobs> }>();

async function handle(id: number, request: ModelRequest): Promise<ModelResults[keyof ModelResults]> {
  if (request.kind === "load") {
    models.set(id, { session: await ModelSession.load(request.bytes, runtime), rules: new Map() });
    return null;
  }
  const model = models.get(id);
  assert(model !== undefined, "a model is loaded before its first request");
  const { session, rules } = model;
  switch (request.kind) {
    case "signature":
      return session.signature;
    case "testRows":
      return testRows(session);
    case "infer": {
      const begin = systemClock.now();
      return { outputs: await session.infer(request.feeds), milliseconds: systemClock.now() - begin };
    }
    case "compileRule":
      rules.set(request.rule, new RuleJobs(JSON.parse(request.rule) as RuleSource, session, request.rows));
      return null;
    case "rule": {
      const { rule, batch, logsTensors } = request;
      const jobs = rules.get(rule);
      assert(jobs !== undefined, "a rule is compiled before its first batch");
      const tensors: string[] = [];
      return {
        ...(await respondToBatch(batch, (messages) => jobs.run(messages, logsTensors ? tensors : null))),
        tensors,
      };
    }
    case "forgetRule":
      rules.get(request.rule)?.close();
      rules.delete(request.rule);
      return null;
    case "unload":
      for (const jobs of rules.values()) jobs.close();
      models.delete(id);
      await session.release();
      return null;
  }
}

/** Any error other than a trap ends the thread. */
async function respond(id: number, request: ModelRequest): Promise<void> {
  const { memory } = runtime;
  const before = memory.refusals;
  let response: ModelResponse;
  try {
    response = { ok: true, result: await handle(id, request), isOutOfMemory: memory.refusals > before };
  } catch (error) {
    if (!(error instanceof GuestTrap)) throw error;
    const trap = [error.reason, error.message, errorSummary(error)] as const;
    response = { ok: false, trap, isOutOfMemory: memory.refusals > before };
  }
  port.postMessage(response);
}

port.on("message", ([id, request]: [number, ModelRequest]) => void respond(id, request));
port.postMessage({ ok: true, result: null, isOutOfMemory: false } satisfies ModelResponse);
// On a shared core, the clients' thread comes first.
lowerThreadPriority(5);
