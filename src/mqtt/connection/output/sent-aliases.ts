import { aliasBytesMax } from "../publish/received-aliases.ts";

/** The topic aliases that we have given a client (MQTT 5.0 section 3.3.2.3.4). They end with the connection. */
export class SentAliases {
  readonly #numbers = new Map<string, number>();
  readonly #maximum: number;
  /** Remaining budget for aliased topics, in characters. */
  #charactersLeft: number;
  #last = 0;
  #isNew = false;

  /** @param maximum the lower of the client's and the broker's Topic Alias Maximum [MQTT-3.1.2-26] */
  constructor(maximum: number) {
    this.#maximum = maximum;
    this.#charactersLeft = aliasBytesMax(maximum);
  }

  /** Returns or assigns the topic's alias. Returns 0 if the aliases or the size budget are exhausted. */
  aliasOf(topic: string): number {
    const known = this.#numbers.get(topic);
    if (known !== undefined) {
      this.#isNew = false;
      return known;
    }
    if (this.#last === this.#maximum || topic.length > this.#charactersLeft) return 0;
    this.#charactersLeft -= topic.length;
    this.#last++;
    this.#isNew = true;
    this.#numbers.set(topic, this.#last);
    return this.#last;
  }

  /** True if the last {@link aliasOf} call assigned a new alias, so that the topic must be sent with it. */
  get isNew(): boolean {
    return this.#isNew;
  }

  /** Reverts the last assignment, because its packet was not sent. */
  takeBack(topic: string): void {
    this.#numbers.delete(topic);
    this.#charactersLeft += topic.length;
    this.#last--;
  }
}
