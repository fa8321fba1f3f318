/** What has come of one topic. */
interface Topic {
  /** All numbers below have come. */
  next: number;
  /** Those that came before others that are smaller. */
  readonly early: Set<number>;
}

/** A message as it has come. Its publisher numbers what it sends to a topic: 0, 1, 2... */
export interface NumberedMessage {
  readonly topic: string;
  readonly number: number;
  /** Quality of service at which it came. */
  readonly qos: number;
  /** How it came, for who has to find out why it should not have. Default: nothing is to be said. */
  readonly how?: string;
}

/**
 * Judges what a subscriber got, or all members of a shared group together: everything that was acknowledged, once where
 * it came at QoS 2, and in the order in which it was sent. A group promises no order while its members move.
 */
export class Judge {
  /** What is not as it should be, in words. */
  readonly faults: string[] = [];
  /** Different messages that have come. */
  count = 0;
  readonly #name: string;
  readonly #isGroup: boolean;
  readonly #topics = new Map<string, Topic>();
  /** How each message came first. */
  readonly #how = new Map<string, string>();

  constructor(name: string, { isGroup = false }: { readonly isGroup?: boolean } = {}) {
    this.#name = name;
    this.#isGroup = isGroup;
  }

  take({ topic, number, qos, how = "" }: NumberedMessage): void {
    const known = this.#topics.get(topic) ?? { next: 0, early: new Set() };
    this.#topics.set(topic, known);
    if (this.#has(topic, number)) {
      // At QoS 1 it may come again, and so may what came behind it.
      if (qos === 2) this.blame(`${topic} ${number} came again${how}${this.#how.get(`${topic} ${number}`) ?? ""}`);
      return;
    }
    this.count++;
    if (how !== "") this.#how.set(`${topic} ${number}`, `, before${how}`);
    if (number > known.next && !this.#isGroup) this.blame(`${topic} ${number} came before ${known.next}${how}`);
    known.early.add(number);
    while (known.early.delete(known.next)) known.next++;
  }

  /** What was acknowledged and has not come; `acknowledged` is how many messages of each topic were. */
  missing(acknowledged: ReadonlyMap<string, number>): string[] {
    return [...acknowledged].flatMap(([topic, count]) => {
      const next = this.#topics.get(topic)?.next ?? 0;
      const missing = Array.from({ length: Math.max(0, count - next) }, (_, index) => next + index).filter(
        (number) => !this.#has(topic, number),
      );
      const more = missing.length > 10 ? ` and ${missing.length - 10} more, up to ${missing.at(-1)},` : "";
      return missing.length === 0
        ? []
        : [`${this.#name}: ${topic} ${missing.slice(0, 10).join(" ")}${more} is missing`];
    });
  }

  #has(topic: string, number: number): boolean {
    const known = this.#topics.get(topic);
    return known !== undefined && (number < known.next || known.early.has(number));
  }

  /** Something else is wrong, in words. */
  blame(what: string): void {
    this.faults.push(`${this.#name}: ${what}`);
  }
}
