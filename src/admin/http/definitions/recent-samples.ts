import type { Broker } from "../../../server/broker/mod.ts";
import type { TrialMessage } from "../../../mqtt/hooks/mod.ts";

interface Samples {
  messages: readonly TrialMessage[];
  /** Null while the broker is not sampling. */
  sampling: Promise<void> | null;
}

const filterListsMax = 8;
const messagesMax = 10;
/** Longer than the interval at which the dashboard repeats a preview. */
const sampleMilliseconds = 2000;

/** Remembers the latest live messages for the filters that were previewed last, so that each edit has input. */
export class RecentSamples {
  readonly #broker: Pick<Broker, "call">;
  readonly #samples = new Map<string, Samples>();

  constructor(broker: Pick<Broker, "call">) {
    this.#broker = broker;
  }

  /** Returns the known messages and samples for two more seconds. With `wait`, the result includes these samples. */
  async take(filters: readonly string[], { wait }: { readonly wait: boolean }): Promise<readonly TrialMessage[]> {
    if (filters.length === 0) return [];
    const key = JSON.stringify(filters);
    const samples = this.#samples.get(key) ?? { messages: [], sampling: null };
    this.#samples.delete(key);
    this.#samples.set(key, samples);
    for (const old of [...this.#samples.keys()].slice(0, -filterListsMax)) this.#samples.delete(old);
    samples.sampling ??= this.#sample(filters, samples);
    if (wait) await samples.sampling;
    return samples.messages;
  }

  async #sample(filters: readonly string[], samples: Samples): Promise<void> {
    // A broker that is stopping has no samples.
    const found = await this.#broker
      .call("sampleMessages", { filters, milliseconds: sampleMilliseconds })
      .catch(() => []);
    samples.messages = [...samples.messages, ...found].slice(-messagesMax);
    samples.sampling = null;
  }
}
