import type { Message } from "../../../mqtt/hooks/mod.ts";
import { BirthTable } from "../decoders/birth-table.ts";
import type { Decoded, Decoder } from "../decoders/decoder.ts";
import type { SparkplugProblem } from "../decoders/sparkplug-problems.ts";
import type { NamedMessage } from "../expressions/message-names.ts";
import { payloadOf } from "../expressions/plain-value.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";

/** The variables that a rule cannot evaluate for a message that it cannot decode. */
export const contentVariables: ReadonlySet<string> = new Set(["payload", "text", "raw", "size", "isText"]);

/** Decodes the messages of one rule on one shard. The Sparkplug births outlast changes of the rule's file. */
export class RuleDecoding {
  births: BirthTable = new BirthTable();
  #count = 0;

  /**
   * @param hasShards true if an edge node may have published a newer birth on another shard. Aliases then apply only
   * to the connection that published the birth
   * @throws TypeError if the payload cannot be decoded
   */
  decode(decoder: Decoder, message: Message, { hasShards = false }: { readonly hasShards?: boolean }): Decoded {
    // `client` is a new object for each message, and `peer` is one object for each connection.
    const owner = hasShards ? (message.client?.peer ?? null) : undefined;
    // Each tenant has its own births.
    const topic = qualified(message.tenant, message.topic);
    const context = { topic, births: this.births, number: ++this.#count, at: 0, isRetry: false, owner };
    // A rule may see only some messages of an edge node, so a gap in `seq` counts only after a bridge has reconnected.
    const sequence = { sequenceCheck, connection: message.client?.peer ?? null, isRetained: message.retain };
    return decoder.decode(message.payload, { ...context, ...sequence, onProblems: rejectLostMetrics });
  }
}

function sequenceCheck(): "all" {
  return "all";
}

/** A rule must not pass a message with a metric that its conditions have not seen. */
function rejectLostMetrics(problems: readonly SparkplugProblem[]): void {
  const lost = problems.find(({ kind }) => kind !== "detail");
  if (lost !== undefined) throw lost.error;
}

/** The message as expressions see it after decoding. The new payload is serialized on first use. */
export function decodedMessage(message: NamedMessage, { value }: Decoded): NamedMessage {
  let bytes: Buffer | null = null;
  const { topic, tenant, qos, retain, publisherId } = message;
  return {
    topic,
    tenant,
    qos,
    retain,
    publisherId,
    get properties() {
      return message.properties;
    },
    get payload() {
      return (bytes ??= Buffer.from(payloadOf(value)));
    },
    get payloadBytes() {
      return this.payload.length;
    },
  };
}
