import type { Message, TrialMessage } from "../../../mqtt/hooks/mod.ts";

/** Number of messages kept. */
const samplesMax = 10;

/** Larger payloads are not sampled. */
const payloadBytesMax = 64 * 1024;

/** Samples the latest input messages of a rule for dry runs. */
export class MessageSamples {
  #messages: readonly TrialMessage[] = [];
  #wanted = 0;

  /** True while more samples are wanted. */
  get isSampling(): boolean {
    return this.#wanted > 0;
  }

  /** Returns the latest samples, oldest first, and requests new samples. */
  take(): readonly TrialMessage[] {
    this.#wanted = samplesMax;
    return this.#messages;
  }

  /** @param at milliseconds since 1970 */
  note(message: Message, at: number): void {
    if (message.payloadBytes > payloadBytesMax) return;
    this.#wanted--;
    const { topic, qos, retain, properties, publisherId: clientId, client, tenant } = message;
    const payload = Uint8Array.from(message.payload);
    const sample = {
      topic,
      payload,
      qos,
      retain,
      properties,
      clientId,
      userName: client?.userName ?? null,
      at,
      ...(tenant === undefined ? {} : { tenant }),
    };
    this.#messages = [...this.#messages.slice(1 - samplesMax), sample];
  }
}
