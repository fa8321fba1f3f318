import { type Clock, isIntendedDrop, type Logger, shortenedFields } from "../../foundation/base/mod.ts";
import { clientFields, localName } from "../../foundation/protocol/mod.ts";

const windowMilliseconds = 60_000;
const clientsMax = 20;

/** Names up to 20 clients that lose messages, each once a minute. A repeated loss allocates nothing. */
export class DropLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #logged = new Set<string>();

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
  }

  /** @param topic omitted if the messages are not in memory */
  note(reason: string, clientId: string, topic?: string): void {
    if (this.#logged.size >= clientsMax || this.#logged.has(clientId) || isIntendedDrop(reason)) return;
    if (this.#logged.size === 0) this.#startWindow();
    this.#logged.add(clientId);
    const fields = { ...clientFields(clientId), reason, topic: topic === undefined ? topic : localName(topic) };
    this.#logger.info("dropping messages of a client", shortenedFields(fields));
  }

  #startWindow(): void {
    this.#clock.after(windowMilliseconds, () => this.#logged.clear());
  }
}
