// A closed time window becomes a message in its flow's queue, in the commit that marks it as closed. From then on, it
// is retried, held or rejected like any other message, and no crash can change it.
import { localName, qualified, routedTopicName, tenantOf } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { parseId, type RetryPoint } from "../retry-envelope.ts";
import { derivedId, originOf } from "../steps/derived-ids.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { storedTimeOf } from "../steps/stored-time.ts";

/** Plain data, which passes from the flow thread to the shard. */
export interface ClosedWindow {
  /** The result of {@link headOf} for its first reading. */
  readonly head: string;
  /** JSON with `key` and `window`, and with `totals` if the window has folded earlier readings. */
  readonly payload: string;
  /** Milliseconds since 1970. */
  readonly start: number;
  /** The offset of the window's zone at its start, in milliseconds east of UTC. */
  readonly offset: number;
  /** The id of the first result that this result corrects; null if there is none. */
  readonly firstId: string | null;
  /** See `RetryPoint.modules`. */
  readonly position: number;
}

/** A window or a key that ends without its result. It becomes a dead letter in the commit that deletes it. */
export interface AbandonedWindow extends Pick<ClosedWindow, "head" | "payload"> {
  /** The latest arrival, in milliseconds since 1970. */
  readonly at: number;
  readonly reason: string;
}

/** The `position` of a window from which no step can make a result. */
export const removedPosition = 1_000_000;

/** The topic of the dead letter of a window with `length`, which keeps no topic. */
const unwrittenTopic = "window";

/** No message has this many parts, and derived ids still have room for these counts. */
const spareCounts = { first: 110_000, size: 20_000, stride: 1009 } as const;

type Head = readonly [id: string, topic: string, publisherId: string, userName: string | null, properties: string];

/** What a window keeps of its first new reading. That reading begins no other result, so its id is unique. */
export function headOf({ id, publication }: StepMessage): string {
  const { topic, publisherId, userName, bytes, propertiesStart, propertiesEnd } = publication;
  const properties = bytes.toString("base64", propertiesStart, propertiesEnd);
  return JSON.stringify([String(id), topic.name, publisherId, userName, properties] satisfies Head);
}

/**
 * The topic, the client and the user of a head, in JSON. They may identify the row that a correction must replace.
 * Returns null if the key is that topic, which most keys are.
 */
export function senderOf(head: string, key: string): string | null {
  const [, topic, publisherId, userName] = JSON.parse(head) as Head;
  return localName(key) === JSON.stringify(localName(topic)) ? null : JSON.stringify([topic, publisherId, userName]);
}

/** The head of a correction. @param sender see {@link senderOf} */
export function withSender(head: string, sender: string | null): string {
  if (sender === null) return head;
  const [id, , , , properties] = JSON.parse(head) as Head;
  return JSON.stringify([id, ...(JSON.parse(sender) as readonly unknown[]), properties]);
}

/** The head of a window with `length`, which has only its key and the number of its latest message. */
export function bareHeadOf(number: number, key: string): string {
  return JSON.stringify([String(number), qualified(tenantOf(key), unwrittenTopic), "", null, ""] satisfies Head);
}

/** The id has only digits, so the rest of the head need not be parsed. */
export function idOfHead(head: string): string {
  return JSON.parse(head.slice(1, head.indexOf(","))) as string;
}

/** The head of a correction that has no new reading, from another head of its key. It gets an unused id. */
export function headAfter(head: string, firstId: string | null, readings: number): string {
  const [id, ...rest] = JSON.parse(head) as Head;
  const { number, count } = originOf(parseId(firstId ?? id));
  const spare = spareCounts.first + ((count + readings * spareCounts.stride) % spareCounts.size);
  return JSON.stringify([String(derivedId(number, spare)), ...rest]);
}

/** The message of a window, and the point after its step. */
export function messageOfWindow(
  { head, payload, start, offset, firstId, position }: ClosedWindow,
  receivedAt: number,
): { readonly publication: Publication; readonly retry: RetryPoint } {
  const [id, topic, publisherId, userName, properties] = JSON.parse(head) as Head;
  const publication = new Publication({
    topic: { name: routedTopicName(topic), bytes: Buffer.from(topic) },
    payload: Buffer.from(payload),
    properties: Buffer.from(properties, "base64"),
    qos: 1,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt,
    publisherId,
    userName,
  });
  const time = storedTimeOf(new Date(start), offset);
  const result = { firstId: parseId(firstId ?? id), id: parseId(id), position };
  return { publication, retry: { id: result.id, modules: position, time, result, isFirstAttempt: true } };
}
