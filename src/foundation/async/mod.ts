/**
 * Mechanisms that several layers share. Knows nothing about MQTT. Imports only types from `base`, so that short-lived
 * threads start quickly.
 */
export { backoffMilliseconds, RestartBackoff } from "./backoff.ts";
export { HttpLimitError, keepAliveAgent, sendHttpRequest } from "./http-client.ts";
export type { Outcome } from "./outcome.ts";
export { PendingCalls } from "./pending-calls.ts";
export { lowerThreadPriority, minimalEnv, runInWorker, TaskWorker, threadProgram, WorkerPool } from "./task-worker.ts";
