import type { Clock } from "../../../foundation/base/mod.ts";
import { MessageNames, type NamedMessage, type NamesOrigin } from "../expressions/message-names.ts";
import type { Message } from "../../../mqtt/hooks/mod.ts";

/** The expression variables of a published message. The user name and the time are resolved lazily. */
export class ClientMessageNames extends MessageNames {
  readonly #message: Message;
  readonly #clock: Clock;
  #at: Date | null = null;

  /**
   * @param origin shared by all messages of a rule, unless it decodes them
   * @param content the message after decoding
   */
  constructor(message: Message, origin: NamesOrigin, clock: Clock, content: NamedMessage = message) {
    super(content, origin);
    this.#message = message;
    this.#clock = clock;
  }

  override get userName(): string {
    return this.#message.client?.userName ?? "";
  }

  override get at(): Date {
    this.#at ??= new Date(this.#clock.wallTime());
    return this.#at;
  }
}
