import type { OutgoingMessage, PublishReport } from "../../mqtt/hooks/mod.ts";
import type { Broker } from "../shard/mod.ts";

/** The subscribers' queues are checked after this much, which is far less than half of a default queue. */
const batch = { messages: 64, bytes: 1024 * 1024 } as const;

/** Delays the results of an application's `publish` calls while subscribers lag. The messages themselves never wait. */
export class PublishBackpressure {
  #topics: Pick<OutgoingMessage, "topic" | "tenant">[] = [];
  #bytes = 0;
  #waiting: Promise<unknown> | null = null;

  /** @throws TypeError if the message is invalid */
  publish(broker: Broker, message: OutgoingMessage): Promise<PublishReport> {
    const report = broker.publish(message);
    // An unreachable node would delay every check until its timeout.
    if (this.#waiting === null && broker.cluster === null) this.#count(broker, message);
    return this.#waiting === null ? report : this.#waiting.then(() => report);
  }

  #count(broker: Broker, { topic, tenant, payload }: OutgoingMessage): void {
    this.#topics.push({ topic, tenant });
    this.#bytes += payload?.length ?? 0;
    if (this.#topics.length < batch.messages && this.#bytes < batch.bytes) return;
    const release = (): void => void (this.#waiting = null);
    this.#waiting = broker.call("awaitRoom", { topics: this.#topics }).then(release, release);
    this.#topics = [];
    this.#bytes = 0;
  }
}
