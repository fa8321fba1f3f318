// Entry point of the thread that runs one version of a model. See live-model.ts.
import { workerData } from "node:worker_threads";

import { serveBatches } from "../thread/serve-batches.ts";
import type { ModelThreadData } from "./live-model.ts";
import { ModelBatches } from "./model-batches.ts";
import { ModelSession } from "./model-session.ts";
import { RuleJobs } from "./rule-jobs.ts";
import { tensorJobOf } from "./tensor-jobs.ts";

const { version, rule, isBatched, logsTensors } = workerData as ModelThreadData;
const session = await ModelSession.load(version.bytes, version.memoryMegabytes);
const jobs = rule && new RuleJobs(rule, version.signature);
const batches = new ModelBatches(session, jobs === null ? tensorJobOf : (message) => jobs.prepare(message), {
  isBatched,
});

await serveBatches({
  digest: version.digest,
  dataDigest: "",
  watch: async (services) => jobs?.start(services, { logsTensors }),
  // A new version gets a new thread.
  reload: async () => {},
  run: (messages, { clock }) => batches.run(messages, clock),
});
