// A closed time window becomes a message in its flow's queue, in the commit that removes its readings. From then on, it
// is retried, held or rejected like any other message, and no crash can change it.
import { routedTopicName } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { parseId, type RetryPoint } from "../retry-envelope.ts";
import type { StepMessage } from "../steps/step-message.ts";

/** Plain data, which passes from the flow thread to the shard. */
export interface ClosedWindow {
  /** The result of {@link headOf} for its first reading. */
  readonly head: string;
  /** JSON with `key` and `window`. */
  readonly payload: string;
  /** Milliseconds since 1970. */
  readonly start: number;
  /** See `RetryPoint.modules`. */
  readonly position: number;
}

type Head = readonly [id: string, topic: string, publisherId: string, userName: string | null, properties: string];

/** What a window keeps of its first new reading. That reading begins no other result, so its id is unique. */
export function headOf({ id, publication }: StepMessage): string {
  const { topic, publisherId, userName, bytes, propertiesStart, propertiesEnd } = publication;
  const properties = bytes.toString("base64", propertiesStart, propertiesEnd);
  return JSON.stringify([String(id), topic.name, publisherId, userName, properties] satisfies Head);
}

/** The message of a window, and the point after its step. */
export function messageOfWindow(
  { head, payload, start, position }: ClosedWindow,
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
  const time = new Date(start).toISOString();
  return { publication, retry: { id: parseId(id), modules: position, time, isFirstAttempt: true } };
}
