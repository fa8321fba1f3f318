import { systemClock } from "../../foundation/base/mod.ts";
import type { OutgoingMessage, PublishReport } from "../../mqtt/hooks/mod.ts";
import type { Broker } from "../shard/mod.ts";

/** The subscribers' queues are checked after this much, which is far less than half of a default queue. */
const batch = { messages: 64, bytes: 1024 * 1024 } as const;

/** An unreachable node would delay every check until its timeout, so it is left out for this long. */
const skipMilliseconds = 30_000;

/** Delays the results of an application's `publish` calls while subscribers lag. The messages themselves never wait. */
export class PublishBackpressure {
  readonly #topics: Pick<OutgoingMessage, "topic" | "tenant">[] = [];
  #bytes = 0;
  /** No call waits for the commit of another message, whose hook may itself be waiting for that call. */
  #phase: "counting" | "committing" | { readonly room: Promise<unknown> } = "counting";
  /** While a subscriber on another shard is about to lose messages, each message is checked. */
  #isStalled = false;
  /** When each silent shard is asked again, by index. */
  readonly #skippedUntil = new Map<number, number>();

  /** @throws TypeError if the message is invalid */
  publish(broker: Broker, message: OutgoingMessage): Promise<PublishReport> {
    const report = broker.publish(message);
    if (this.#phase === "committing") return report;
    if (this.#phase !== "counting") return this.#phase.room.then(() => report);
    this.#topics.push({ topic: message.topic, tenant: message.tenant });
    this.#bytes += message.payload?.length ?? 0;
    if (!this.#isStalled && this.#topics.length < batch.messages && this.#bytes < batch.bytes) return report;
    this.#phase = "committing";
    return this.#check(broker, report).finally(() => (this.#phase = "counting"));
  }

  /** Waits for room, and adds the losses on other shards to the report. */
  async #check(broker: Broker, published: Promise<PublishReport>): Promise<PublishReport> {
    const topics = this.#topics.splice(0);
    this.#bytes = 0;
    const report = await published;
    const skipped = [...this.#skippedUntil].filter(([, time]) => time > systemClock.now()).map(([index]) => index);
    const room = broker.call("awaitRoom", { topics, skipped });
    this.#phase = { room };
    const { dropped, isStalled, silent } = await room;
    this.#isStalled = isStalled;
    for (const index of silent) this.#skippedUntil.set(index, systemClock.now() + skipMilliseconds);
    return dropped === 0 ? report : { ...report, dropped: dropped + (report.dropped ?? 0) };
  }
}
