// The check "the last acknowledged retained write wins", and the writes that put it to the test.
import type { Timeline } from "../../fixtures/base/timeline.ts";
import type { Publisher, Sent } from "./clients.ts";

/** Writes per topic. The result of every short sequence stays visible until the end of the history. */
const writesPerTopic = 3;

/** Changes a retained message through one publisher after another, each time after the previous acknowledgement. */
export class RetainedRelay {
  readonly #timeline: Timeline;
  readonly #publishers: readonly Publisher[];
  readonly #isRunning: () => boolean;
  #writes = 0;
  #last: Sent | undefined;

  constructor(timeline: Timeline, publishers: readonly Publisher[], isRunning: () => boolean) {
    this.#timeline = timeline;
    this.#publishers = publishers;
    this.#isRunning = isRunning;
  }

  start(): void {
    if (!this.#isRunning()) return;
    const timeline = this.#timeline;
    if (this.#last?.state !== "open") {
      const publisher = timeline.pick(this.#publishers);
      const count = publisher.sent.length;
      const topic = `relay/${Math.floor(this.#writes / writesPerTopic)}`;
      publisher.publish({ topic, qos: 1, retain: true }, timeline.oneIn(4) ? "" : undefined);
      this.#last = publisher.sent[count];
      if (this.#last !== undefined) this.#writes++;
    }
    const isNewTopic = this.#last?.state !== "open" && this.#writes % writesPerTopic === 0;
    timeline.after(timeline.delay(isNewTopic ? 200 : 3), () => this.start());
  }
}

/**
 * Reports a retained message that a later write should have replaced.
 * @param text the topic's retained payload; empty if it has none
 */
export function retainedFaults(topic: string, text: string, sent: readonly Sent[]): string[] {
  const writes = sent.filter(({ packet }) => packet.retain && packet.topic === topic);
  const acknowledged = writes.filter(({ state }) => state === "acknowledged");
  const lastSentAt = Math.max(...acknowledged.map(({ at }) => at));
  const textOf = ({ packet }: Sent): string => Buffer.from(packet.payload).toString();
  // A write that was sent twice may have been committed by a node that never responded, at any time.
  const mayWin = (write: Sent): boolean =>
    write.isRepeated || (write.state !== "refused" && write.answeredAt >= lastSentAt);
  if (acknowledged.length === 0 || writes.some((write) => textOf(write) === text && mayWin(write))) return [];
  return [`${topic} retains "${text}" after the acknowledged writes ${acknowledged.map(textOf).join(", ")}`];
}
