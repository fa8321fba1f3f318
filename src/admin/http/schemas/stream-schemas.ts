// The API representation of streams and queues. Their settings are the keys of the configuration in camel case.
import { type TProperties, type TSchema, Type } from "typebox";
import { queueKeys, streamKeys } from "../../../foundation/config/mod.ts";
import type { StoredMessageReport, StreamReport, WorkQueueReport } from "../../../server/operations/mod.ts";
import { messageFields, shownMessage } from "./message-schema.ts";
import { oneOf, orNull, tenantField } from "./schema-types.ts";

/** Converts a key of the configuration to its name in the API. */
export function camelCase(key: string): string {
  return key.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** Converts the settings in a request to the keys of the configuration. */
export function settingsOf(body: object): object {
  const keyOf = (name: string): string => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return Object.fromEntries(Object.entries(body).map(([name, value]) => [keyOf(name), value]));
}

interface Key {
  readonly description: string;
  readonly enum?: readonly string[];
  readonly default?: string | number | null | readonly [];
  readonly unit?: string;
}

function settingFields(keys: Readonly<Record<string, Key>>, use: "request" | "response"): TProperties {
  const fields = Object.entries(keys).map(([key, definition]): [string, TSchema] => {
    const { default: fallback, unit: _, ...rest } = definition;
    const schema = rest.enum === undefined ? rest : { type: "string", ...rest };
    if (use === "response" || fallback === undefined) return [camelCase(key), Type.Unsafe(schema)];
    const description = `${schema.description} Default: ${String(fallback) || "none"}.`;
    return [camelCase(key), Type.Optional(Type.Unsafe({ ...schema, description }))];
  });
  return Object.fromEntries(fields);
}

const count = (description: string): TSchema => Type.Integer({ description });

const identityFields = {
  name: Type.String(),
  tenant: tenantField,
  source: oneOf(["configuration", "api", "removed"], {
    description: "removed: no longer in the configuration. It keeps its data, and takes no new messages.",
  }),
};

const storedFields = {
  offset: Type.Integer(),
  time: Type.String({ description: "When the broker received the message." }),
  ...messageFields,
  tenant: tenantField,
};

/** The named schemas of streams and queues, for `api.addSchema`. */
export const streamSchemas: readonly object[] = [
  Type.Object(settingFields(streamKeys, "request"), { $id: "StreamSettings", additionalProperties: false }),
  Type.Object(settingFields(queueKeys, "request"), { $id: "QueueSettings", additionalProperties: false }),
  Type.Object(
    {
      ...identityFields,
      ...settingFields(streamKeys, "response"),
      firstOffset: count("Offset of the oldest retained message."),
      nextOffset: count("Offset of the next message, which is also the number of messages ever appended."),
      messages: Type.Integer(),
      bytes: Type.Integer(),
      oldestTime: orNull(Type.String(), { description: "Null if the stream is empty." }),
      newestTime: orNull(Type.String(), { description: "Null if the stream is empty." }),
      readers: count("Connected readers."),
      lagMax: count("The highest lag of a connected reader, in messages."),
      skipped: count("Messages that were deleted or corrupt when a reader reached them, since startup."),
      narrowedGaps: count("How often a narrowed reader reached such messages. They do not count as skipped."),
      purged: count("Messages that purges have deleted."),
      erasing: Type.Boolean({ description: "True while this node is erasing purged messages from its files." }),
      corruptBlocks: count("Corrupt blocks that this node has found since startup."),
      driftingNodes: Type.Array(Type.String(), { description: "Nodes that configure lower limits than those in use." }),
    },
    { $id: "Stream" },
  ),
  Type.Object(
    {
      clientId: Type.String(),
      filter: Type.String({ description: "The subscription, such as $stream/telemetry/plant/#." }),
      online: Type.Boolean(),
      offset: count("The reader has acknowledged or passed over all earlier messages."),
      lag: count("Retained messages from the offset on, whether or not they match the filter."),
      inflight: Type.Integer(),
      skipped: count("Messages that retention deleted before the reader got them. 0 for a narrowed reader."),
      possiblySkipped: Type.Optional(count("For a narrowed reader: such messages, whose topics are unknown.")),
    },
    { $id: "StreamReader" },
  ),
  Type.Object(
    {
      name: Type.String(),
      filter: orNull(Type.String(), { description: "The filter after the stream's name. Null for all messages." }),
      members: count("Connected members."),
      offset: count("The group has finished all earlier messages."),
      lag: count("Retained messages that the group has not finished."),
      inflight: count("Messages that members hold."),
      acknowledged: Type.Integer(),
      redelivered: Type.Integer(),
      skipped: count("Messages that retention deleted before the group finished them."),
    },
    { $id: "StreamGroup" },
  ),
  Type.Object(storedFields, { $id: "StreamMessage" }),
  Type.Object(
    {
      ...identityFields,
      ...settingFields(queueKeys, "response"),
      waiting: Type.Integer(),
      inflight: count("Messages that workers hold."),
      deadLetters: Type.Integer(),
      bytes: count("Size of the messages and dead letters."),
      workers: Type.Integer(),
      appended: count("Messages since the queue was created. The other totals also start then."),
      acknowledged: Type.Integer(),
      redelivered: Type.Integer(),
      expired: Type.Integer(),
      purged: Type.Integer(),
      full: Type.Boolean({ description: "True while a limit keeps new messages out." }),
    },
    { $id: "Queue" },
  ),
  Type.Object({ clientId: Type.String(), inflight: Type.Integer() }, { $id: "QueueWorker" }),
  Type.Object(
    { ...storedFields, state: oneOf(["waiting", "sent"], { description: "sent: a worker holds the message." }) },
    { $id: "QueueMessage" },
  ),
  Type.Object(
    {
      ...storedFields,
      attempts: Type.Integer(),
      failure: oneOf(["rejected", "timeout", "disconnected"], { description: "Why the last attempt failed." }),
      failureTime: Type.String(),
    },
    { $id: "QueueDeadLetter" },
  ),
];

/** Formats milliseconds since 1970. */
export function shownTime(time: number | null): string | null {
  return time === null ? null : new Date(time).toISOString();
}

function shownSettings(settings: object): object {
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [camelCase(key), value]));
}

/** Converts a stream to its API representation. */
export function shownStream({ settings, oldestTime, newestTime, ...report }: StreamReport): object {
  return {
    ...report,
    ...shownSettings(settings),
    oldestTime: shownTime(oldestTime),
    newestTime: shownTime(newestTime),
  };
}

/** Converts a queue to its API representation. */
export function shownQueue({ settings, nextOffset, ...report }: WorkQueueReport): object {
  return { ...report, ...shownSettings(settings), appended: nextOffset };
}

/** Converts a message of a stream or queue to its API representation. */
export function shownStoredMessage(report: StoredMessageReport): object {
  return { ...shownMessage(report), time: shownTime(report.time) };
}
