// Entry point of the thread of a rule with `thread: true`.
import { workerData } from "node:worker_threads";

import type { WatchedFileDependencies } from "../../../foundation/base/mod.ts";
import type { Outcome, ThreadMessage } from "../thread/batch.ts";
import { serveBatches } from "../thread/serve-batches.ts";
import { GuestTrap } from "./guest.ts";
import { LiveGuest } from "./live-guest.ts";
import type { GuestThreadData } from "./thread-guest.ts";

/** A batch ends after this time, so that its first messages do not wait for many slow messages. */
const batchMilliseconds = 10;

const { options, version } = workerData as GuestThreadData;
const guest = version === null ? await LiveGuest.open(options) : new LiveGuest(options, version);

/** Calls the module once per message, so that each message has its own limits and fails alone. */
function run(messages: readonly ThreadMessage[], services: WatchedFileDependencies): Outcome[] {
  const outcomes: Outcome[] = [];
  const end = services.clock.now() + batchMilliseconds;
  try {
    for (const message of messages) {
      const results = guest.run([message], services);
      outcomes.push(results === null ? null : (results[0] ?? "dropped"));
      if (services.clock.now() >= end) break;
    }
  } catch (error) {
    if (!(error instanceof GuestTrap)) throw error;
    // A failure ends the batch, because the circuit breaker may exclude the following messages.
    outcomes.push(error);
  }
  return outcomes;
}

await serveBatches({
  get digest() {
    return guest.digest;
  },
  get dataDigest() {
    return guest.dataDigest;
  },
  watch: (services, onChange) => guest.watch(services, onChange),
  reload: () => guest.reload(),
  handOver: () => guest.handOver(),
  takeOver: (state) => guest.takeOver(state),
  run,
});
