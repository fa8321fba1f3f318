import type { Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import { contentOf } from "../retry-envelope.ts";

/** Number of messages kept. */
const messagesMax = 10;

/** Larger payloads are skipped, because each dry run returns every payload once per step. */
const payloadBytesMax = 64 * 1024;

/** Samples the latest messages of a flow for dry runs. Sampling starts only on request. */
export class RecentMessages {
  readonly #wallTimeOf: (timestamp: number) => number;
  #messages: readonly Publication[] = [];
  #wanted = 0;

  constructor(wallTimeOf: (timestamp: number) => number) {
    this.#wallTimeOf = wallTimeOf;
  }

  /** @param queued its bytes are valid only during the call */
  note(queued: Publication): void {
    if (this.#wanted === 0) return;
    const publication = contentOf(queued);
    if (publication.payloadEnd - publication.payloadStart > payloadBytesMax) return;
    this.#wanted--;
    // Copy the message: the receive buffer is reused after this call.
    this.#messages = [...this.#messages.slice(1 - messagesMax), publication.keep()];
  }

  clear(): void {
    this.#messages = [];
  }

  /** Returns the latest samples as a batch, oldest first, and requests new samples. */
  take(): Uint8Array<ArrayBuffer> {
    this.#wanted = messagesMax;
    const batch = new BatchWriter();
    for (const [index, publication] of this.#messages.entries()) {
      batch.add(publication, index + 1, this.#wallTimeOf(publication.receivedAt));
    }
    return batch.take();
  }
}
