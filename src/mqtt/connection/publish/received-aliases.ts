import { ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";

/** Returns the limit on the total topic bytes of one direction's aliases: one long topic plus 1 KiB per alias. */
export function aliasBytesMax(aliasesMax: number): number {
  return 65_535 + aliasesMax * 1024;
}

/** The topic aliases that a client has set (MQTT 5.0 section 3.3.2.3.4). They end with the connection. */
export class ReceivedAliases {
  readonly #topics: (Topic | undefined)[] = [];
  readonly #bytesMax: number;
  #bytes = 0;

  /** @param maximum the Topic Alias Maximum announced in CONNACK */
  constructor(maximum: number) {
    this.#bytesMax = aliasBytesMax(maximum);
  }

  /** Returns the alias's topic, or undefined if the alias is not set. */
  get(alias: number): Topic | undefined {
    return this.#topics[alias];
  }

  /**
   * Sets or replaces an alias.
   * @throws ProtocolError 0x97 if the total size of the aliased topics exceeds the limit
   */
  set(alias: number, topic: Topic): void {
    this.#bytes += topic.size - (this.#topics[alias]?.size ?? 0);
    this.#topics[alias] = topic;
    topic.aliased();
    if (this.#bytes <= this.#bytesMax) return;
    const message = `aliased topics exceed a total of ${this.#bytesMax} bytes`;
    throw new ProtocolError(ReasonCode.quotaExceeded, "3.3.2.3.4", message);
  }
}
