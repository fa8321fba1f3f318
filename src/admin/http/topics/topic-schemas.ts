// The API representation of topic levels and of their messages.
import { type Static, type TSchema, Type } from "typebox";
import { propertiesOfSample, type TopicSample } from "../../../server/operations/mod.ts";
import { shownPayload } from "../schemas/message-schema.ts";
import { oneOf, orNull } from "../schemas/schema-types.ts";
import type { Level, NumberedSample } from "./topic-index.ts";

const payloadFields = {
  payload: orNull(Type.String(), { description: "Null for the viewer role. May be truncated." }),
  encoding: orNull(oneOf(["text", "base64"]), { description: "base64 if the payload is not valid UTF-8." }),
  payloadBytes: Type.Integer({ description: "Size of the whole payload." }),
  truncated: Type.Boolean(),
};

const levelFields = {
  topic: Type.String({ description: "The levels up to this level, joined with slashes." }),
  name: Type.String({ description: "The last level. May be empty." }),
  isTopic: Type.Boolean({ description: "False if the level is only the beginning of other topics." }),
  isRetained: Type.Boolean({
    description: "True if the topic has a retained message, which may be older than `last`.",
  }),
  children: Type.Integer({ description: "Number of levels directly below." }),
  topics: Type.Integer({ description: "Topics at and below this level." }),
  retained: Type.Integer({ description: "Retained messages at and below this level." }),
  messages: Type.Integer({ description: "Messages at and below this level since `status.since`." }),
  rate: Type.Number({ description: "Messages per second at and below this level, over five to ten seconds." }),
  ageSeconds: orNull(Type.Number(), { description: "Age of the latest message at or below this level, if known." }),
  last: orNull(Type.Object({ ...payloadFields, retain: Type.Boolean({ description: "The message's retain flag." }) }), {
    description: "The first 120 bytes of the topic's last message.",
  }),
};

const status = Type.Object({
  since: Type.String({ description: "When the index began." }),
  loading: Type.Boolean({ description: "True while retained messages are being loaded, so counts are too low." }),
  full: Type.Boolean({ description: "True if topics were omitted because the index reached its memory limit." }),
  incomplete: Type.Boolean({ description: "True if a shard did not respond to the last poll." }),
  backlog: Type.Integer({ description: "Topics whose latest messages are not in the index yet." }),
  missed: Type.Integer({ description: "Messages that were not counted because a buffer was full." }),
});

const properties = Type.Object({
  payloadFormatIndicator: Type.Optional(Type.Integer()),
  messageExpiryInterval: Type.Optional(Type.Integer({ description: "Seconds." })),
  contentType: Type.Optional(Type.String()),
  responseTopic: Type.Optional(Type.String()),
  correlationData: Type.Optional(Type.String({ description: "base64" })),
  userProperties: Type.Optional(Type.Array(Type.Array(Type.String()), { description: "Name-value pairs." })),
});

const decoded = Type.Object({
  format: Type.String({ description: "Comma-separated formats." }),
  json: Type.Optional(Type.String({ description: "The decoded value as JSON text." })),
  error: Type.Optional(Type.String({ description: "Why the payload was not decoded." })),
});

const message = Type.Object({
  id: Type.Integer({ description: "Increases with each message; 0 for `retained`." }),
  position: Type.Integer({
    description: "Counts all messages of the topic, so unrecorded messages leave a gap. 0 for `retained`.",
  }),
  time: Type.String(),
  qos: Type.Integer(),
  retain: Type.Boolean(),
  publisherId: Type.String({ description: "Client ID of the publisher. Empty if the broker published the message." }),
  ...payloadFields,
  properties: orNull(properties, { description: "Null for the viewer role, or if they exceeded a size limit." }),
  decoded: Type.Optional(decoded),
});

const level = Type.Object(levelFields);

/** The response schemas of the explorer's routes, for `api.addSchema`. */
export const topicSchemas: readonly TSchema[] = [
  Type.Object(
    {
      items: Type.Array(Type.Object({ ...levelFields, depth: Type.Integer({ description: "0 below `parent`." }) })),
      offset: Type.Integer({ description: "Index of the first item." }),
      total: Type.Integer({ description: "Number of rows on all pages." }),
      located: orNull(Type.Integer(), { description: "Index of the row that `locate` names, if there is one." }),
      topics: Type.Integer({ description: "Topics in the whole index." }),
      retained: Type.Integer({ description: "Retained messages in the whole index." }),
      rate: Type.Number({ description: "Messages per second in the whole index." }),
      status,
    },
    { $id: "TopicTree" },
  ),
  Type.Object(
    {
      level: orNull(level, { description: "Null if the index has no such topic or level." }),
      messages: Type.Array(message, { description: "Recent messages after the cursor, oldest first." }),
      retained: orNull(message, { description: "The retained message. Only in a response without `after`." }),
      next: Type.Integer({ description: "The cursor for the next request." }),
      status,
    },
    { $id: "TopicDetail" },
  ),
];

/** A message in a response. */
export interface ShownSample extends ShownPayload {
  readonly id: number;
  readonly position: number;
  readonly time: string;
  readonly qos: number;
  readonly retain: boolean;
  readonly publisherId: string;
  readonly properties: object | null;
}

interface ShownPayload {
  readonly payload: string | null;
  readonly encoding: "text" | "base64" | null;
  readonly payloadBytes: number;
  readonly truncated: boolean;
}

/** What a response depends on besides the index. */
export interface Viewpoint {
  readonly mayReadPayloads: boolean;
  /** Milliseconds since the index began. */
  readonly elapsed: number;
  readonly wallTime: number;
}

const rowPayloadBytes = 120;

/** Converts a level to its API representation. */
export function shownLevel(shown: Level, viewpoint: Viewpoint): object {
  const { path, name, isTopic, topics, retained, messages, lastAt } = shown;
  const last = shown.history.at(-1)?.sample;
  return {
    topic: path,
    name,
    isTopic,
    isRetained: shown.retainedScan > 0,
    children: shown.children?.size ?? 0,
    topics,
    retained,
    messages,
    rate: Math.round(shown.rate(viewpoint.elapsed) * 100) / 100,
    ageSeconds: lastAt === 0 ? null : Math.max(0, Math.round(viewpoint.wallTime - lastAt)) / 1000,
    last: last === undefined ? null : { ...payloadOf(last, rowPayloadBytes, viewpoint), retain: last.retain },
  } satisfies Static<typeof level>;
}

/** Converts a message to its API representation. */
export function shownSample({ id, position, sample }: NumberedSample, viewpoint: Viewpoint): ShownSample {
  const { time, qos, retain, publisherId } = sample;
  const all = viewpoint.mayReadPayloads ? propertiesOfSample(sample) : null;
  const data = all?.correlationData;
  return {
    id,
    position,
    time: new Date(time).toISOString(),
    qos,
    retain,
    publisherId,
    ...payloadOf(sample, Infinity, viewpoint),
    properties: data === undefined ? all : { ...all, correlationData: Buffer.from(data).toString("base64") },
  };
}

function payloadOf({ payload, payloadBytes }: TopicSample, bytesMax: number, viewpoint: Viewpoint): ShownPayload {
  if (!viewpoint.mayReadPayloads) return { payload: null, encoding: null, payloadBytes, truncated: false };
  const bytes = Buffer.from(payload.slice(0, bytesMax), "latin1");
  return { ...shownPayload(bytes, payloadBytes), payloadBytes, truncated: bytes.length < payloadBytes };
}
