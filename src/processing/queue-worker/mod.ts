/** A ready-made queue worker, which connects to a broker as an MQTT client. */
export { type Job, workQueue, type WorkQueueOptions } from "./work-queue.ts";
