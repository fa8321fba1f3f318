import { parseJson, stringifyJson } from "../../foundation/base/mod.ts";
import { isMapping } from "../../foundation/config/mod.ts";
import type { LocalSubscription, ReadonlyMessage } from "../../mqtt/hooks/mod.ts";
import type { PluginContext } from "./plugin.ts";

/** Describes the reply that a call waits for. */
export interface ExpectedReply {
  readonly tenant: string | null;
  readonly topic: string;
  readonly correlationData: string;
  /** Matches a reply without Correlation Data: by a JSON field, or any such reply if `field` is null. */
  readonly fallback: { readonly field: string | null; readonly value: string } | null;
  /** If set, replies from other clients are ignored. */
  readonly clientId: string | undefined;
  readonly receive: (reply: ReadonlyMessage) => void;
}

interface ReplyTopic {
  readonly subscription: Promise<LocalSubscription>;
  /** By Correlation Data, oldest first. */
  readonly waiting: Map<string, ExpectedReply>;
}

/** Routes replies to waiting calls. A reply topic is subscribed only while a call waits on it. */
export class Replies {
  readonly #broker: PluginContext["broker"];
  readonly #topics = new Map<string, ReplyTopic>();

  constructor(broker: PluginContext["broker"]) {
    this.#broker = broker;
  }

  /** Resolves when all shards know the subscription. */
  async add(expected: ExpectedReply): Promise<void> {
    const { tenant, topic } = expected;
    let entry = this.#topics.get(keyOf(expected));
    if (entry === undefined) {
      const waiting = new Map<string, ExpectedReply>();
      // A retained message is not a reply to this call.
      const options = { tenant, qos: 1, retainHandling: 2 } as const;
      const subscription = this.#broker.subscribe(topic, (reply) => callOf(waiting, reply)?.receive(reply), options);
      entry = { waiting, subscription };
      this.#topics.set(keyOf(expected), entry);
    }
    entry.waiting.set(expected.correlationData, expected);
    await entry.subscription;
  }

  remove(expected: ExpectedReply): void {
    const entry = this.#topics.get(keyOf(expected));
    if (entry?.waiting.delete(expected.correlationData) !== true || entry.waiting.size > 0) return;
    this.#topics.delete(keyOf(expected));
    // `add` has reported a failure.
    entry.subscription.then(
      (subscription) => subscription.unsubscribe(),
      () => {},
    );
  }
}

function keyOf({ tenant, topic }: ExpectedReply): string {
  return `${tenant ?? ""}/${topic}`;
}

function callOf(waiting: ReplyTopic["waiting"], reply: ReadonlyMessage): ExpectedReply | undefined {
  const {
    publisherId,
    properties: { correlationData },
  } = reply;
  const isFromDevice = ({ clientId = publisherId }: ExpectedReply): boolean => clientId === publisherId;
  if (correlationData !== undefined) {
    const call = waiting.get(Buffer.from(correlationData).toString("latin1"));
    return call !== undefined && isFromDevice(call) ? call : undefined;
  }
  const fields = fieldsOf(reply.payload);
  let uncorrelated: ExpectedReply | undefined;
  for (const call of waiting.values()) {
    if (call.fallback === null || !isFromDevice(call)) continue;
    if (call.fallback.field === null) uncorrelated ??= call;
    else if (fields.get(call.fallback.field) === call.fallback.value) return call;
  }
  return uncorrelated;
}

/** Larger payloads are not parsed, so that a device cannot block the event loop. */
const jsonBytesMax = 256 * 1024;

/** The top-level fields of a JSON object, as text. A device may echo the number 7 as the string "7". */
export function fieldsOf(payload: Buffer): ReadonlyMap<string, string> {
  try {
    const value = payload.length > jsonBytesMax ? null : parseJson(payload.toString().trim());
    const entries = isMapping(value) ? Object.entries(value) : [];
    return new Map(entries.map(([name, field]) => [name, typeof field === "string" ? field : stringifyJson(field)]));
  } catch {
    // The payload is not JSON.
    return new Map();
  }
}
