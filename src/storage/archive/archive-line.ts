// The export format: one JSON object per line. Defines the line types, their schemas and the parser.
import { Type } from "typebox";
import { Compile } from "typebox/schema";
import { AkasaError } from "../../foundation/base/mod.ts";
import { queueKeys, streamKeys } from "../../foundation/config/mod.ts";
import {
  type DeliveryFailure,
  type QueueDefinition,
  type QueueTotals,
  recordKinds,
  type StateRecord,
  type StreamDefinition,
} from "../store/mod.ts";
import type { MessageLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";

/** Version of the export format. Like the storage format, it rises whenever exported data gains a meaning. */
export const archiveVersion = 3;

/** A session. Its subscriptions, will and messages have their own lines. */
export interface SessionLine {
  readonly kind: "session";
  readonly clientId: string;
  /** Session Expiry Interval in seconds; 4,294,967,295: never. */
  readonly expirySeconds: number;
  /** Disconnect time in milliseconds since 1970; 0 if the client was connected when the broker exited. */
  readonly offlineSince: number;
  /** Sequence of the last message that was sent. */
  readonly sentTo: number;
  /** Receive Maximum of the client. */
  readonly receiveMaximum: number;
  /** The user name, times and counters of the last connection, as `encodeLastConnection` returns them. */
  readonly lastConnection?: string;
}

export interface SubscriptionLine {
  readonly kind: "subscription";
  readonly clientId: string;
  /** Includes the `$share/<name>/` prefix of a shared subscription. */
  readonly filter: string;
  /** The options byte of SUBSCRIBE (MQTT 5.0 section 3.8.3.1). */
  readonly options: number;
  /** Subscription Identifier; 0: none. */
  readonly identifier: number;
  /** Present if an operator or a program has made the subscription, so that its client needs no right to it. */
  readonly isAssigned?: true;
  /** Present if the session has not had all retained messages of the subscription. */
  readonly isReplaying?: true;
}

/** A part of the position of an unfinished replay of retained QoS 2 messages. */
export interface ReplayLine {
  readonly kind: "replay";
  readonly clientId: string;
  /** The stored record without its prefix. */
  readonly position: string;
}

/** A filter by which a flow's queue gets its messages. */
export interface FlowFilterLine {
  readonly kind: "flow-filter";
  readonly clientId: string;
  readonly filter: string;
}

/** A part of the state of a flow or bridge. */
export interface RecordLine {
  readonly kind: "record";
  readonly clientId: string;
  readonly of: StateRecord["kind"];
  readonly value: object;
}

export interface WillLine {
  readonly kind: "will";
  readonly clientId: string;
  readonly delaySeconds: number;
  readonly message: MessageLine;
}

/** An incoming QoS 2 message that awaits PUBREL. */
export interface ReceivedLine {
  readonly kind: "received";
  readonly clientId: string;
  readonly packetId: number;
}

/** A message's entry in one session's queue. */
export interface QueueEntryLine {
  readonly clientId: string;
  /** Order in the queue. */
  readonly sequence: number;
  readonly qos: 0 | 1 | 2;
  readonly retain: boolean;
  readonly identifiers: readonly number[];
  /** `$share/<name>/<filter>` for a shared subscription, otherwise "". */
  readonly shared: string;
}

/** A queued message with its entries in all session queues. */
export interface QueuedLine {
  readonly kind: "queued";
  /** Null if the client has the message and only PUBREL is pending. */
  readonly message: MessageLine | null;
  readonly places: readonly QueueEntryLine[];
}

export interface RetainedLine {
  readonly kind: "retained";
  readonly message: MessageLine;
}

/** A message that is to be published later. */
export interface DelayedLine {
  readonly kind: "delayed";
  /** When it is due, in milliseconds since 1970. */
  readonly due: number;
  readonly message: MessageLine;
}

/** What defines a stream or queue. `removed`: the configuration no longer has it, so it takes no messages. */
export type DestinationSource = "configuration" | "api" | "removed";

interface DestinationFields {
  readonly filter: string;
  readonly source: DestinationSource;
  /** The offset that the next message gets. */
  readonly nextOffset: number;
}

/** A stream. Its messages and cursors have their own lines. */
export interface StreamLine extends Omit<StreamDefinition, "filter">, DestinationFields {
  /** Present if the stream has had a limit per topic, so that its other limits do not count erased offsets. */
  readonly wasCompacted?: true;
}

/** Offsets of a stream whose messages were purged or superseded. */
export interface ErasedLine {
  readonly kind: "erased";
  readonly stream: string;
  readonly offset: number;
  readonly count: number;
}

/** A consumer group. */
export interface GroupLine {
  readonly kind: "consumer-group";
  readonly stream: string;
  readonly name: string;
  readonly filter: string | null;
  /** The group has finished all messages before this offset, except those in `pending`. */
  readonly nextOffset: number;
  readonly pending: readonly (readonly [offset: number, topic: string])[];
  readonly totals: QueueTotals;
}

/** A queue. Its messages and dead letters have their own lines. */
export interface QueueLine extends Omit<QueueDefinition, "filter">, DestinationFields {
  readonly totals: QueueTotals;
}

export interface StreamMessageLine {
  readonly kind: "stream-message";
  readonly stream: string;
  readonly offset: number;
  /** Milliseconds since 1970. Never before the message's arrival or the previous message's timestamp. */
  readonly timestamp: number;
  /** Milliseconds to add to the line's times to get times of today's clock, which has stepped since. Default: 0. */
  readonly clockShift?: number;
  readonly message: MessageLine;
}

/** A step of the clock: see `ClockStep`. `from` is a time of today's clock. Follows all streams and queues. */
export interface ClockStepLine {
  readonly kind: "clock-step";
  readonly from: number;
  readonly shift: number;
  readonly floors: readonly (readonly [stream: string, timestamp: number])[];
}

/** The position of a session's subscription in a stream. */
export interface CursorLine {
  readonly kind: "cursor";
  readonly stream: string;
  readonly clientId: string;
  /** The subscription's filter. */
  readonly filter: string;
  /** The client has acknowledged all messages before this offset. */
  readonly offset: number;
  /** Before this offset, the client gets only the last message of each topic. */
  readonly latestBefore?: number;
}

export interface QueueMessageLine {
  readonly kind: "queue-message";
  readonly queue: string;
  readonly offset: number;
  /** Failed deliveries. A delivery that was in flight does not count, as after a restart. */
  readonly attempts: number;
  /** As in a stream message, for the message's arrival. */
  readonly clockShift?: number;
  readonly message: MessageLine;
}

export interface DeadLetterLine extends Omit<QueueMessageLine, "kind"> {
  readonly kind: "dead-letter";
  readonly failure: DeliveryFailure;
  /** Milliseconds since 1970. */
  readonly failedAt: number;
  /** Like `clockShift`, for `failedAt`. */
  readonly failureClockShift?: number;
}

/** A line about a stream or queue. The stream's or queue's own line comes first, and offsets ascend. */
export type DestinationLine =
  | StreamLine
  | StreamMessageLine
  | ErasedLine
  | GroupLine
  | CursorLine
  | QueueLine
  | QueueMessageLine
  | DeadLetterLine
  | ClockStepLine;

/** The first line. */
export interface HeadLine {
  readonly kind: "akasa-export";
  readonly version: number;
}

/** The last line. An export without it is truncated. */
export interface EndLine {
  readonly kind: "end";
  /** Present only if the export is incomplete. */
  readonly missing?: readonly MissingMessages[];
}

/** A line of an export. A session's line precedes all lines that refer to the session. */
export type ArchiveLine =
  | HeadLine
  | SessionLine
  | SubscriptionLine
  | ReplayLine
  | FlowFilterLine
  | RecordLine
  | WillLine
  | ReceivedLine
  | QueuedLine
  | RetainedLine
  | DelayedLine
  | DestinationLine
  | EndLine;

const exact = { additionalProperties: false } as const;
const count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const uint32 = Type.Integer({ minimum: 0, maximum: 0xffff_ffff });
const packetId = Type.Integer({ minimum: 1, maximum: 0xffff });
const qos = Type.Union([Type.Literal(0), Type.Literal(1), Type.Literal(2)]);
const clientId = Type.String();
const identifiers = Type.Array(Type.Integer({ minimum: 1, maximum: 268_435_455 }));
const base64 = Type.String({ pattern: "^[A-Za-z0-9+/]*={0,2}$" });

const properties = Type.Object(
  {
    payloadFormatIndicator: Type.Optional(Type.Union([Type.Literal(0), Type.Literal(1)])),
    contentType: Type.Optional(Type.String()),
    responseTopic: Type.Optional(Type.String()),
    correlationData: Type.Optional(base64),
    userProperties: Type.Optional(Type.Array(Type.Tuple([Type.String(), Type.String()]))),
  },
  exact,
);

const message = Type.Object(
  {
    topic: Type.String({ minLength: 1 }),
    qos,
    retain: Type.Boolean(),
    payload: base64,
    properties,
    expirySeconds: Type.Union([uint32, Type.Null()]),
    arrived: count,
    publisher: Type.String(),
    userName: Type.Optional(Type.String()),
    author: Type.Optional(Type.String()),
  },
  exact,
);

const queuedMessage = Type.Object(
  { ...message.properties, publishedTopic: Type.Optional(Type.String({ minLength: 1 })) },
  exact,
);

const place = Type.Object(
  { clientId, sequence: count, qos, retain: Type.Boolean(), identifiers, shared: Type.String() },
  exact,
);

/** Offsets and times are stored in six bytes. The limit leaves room for further messages. */
const offset = Type.Integer({ minimum: 0, maximum: 2 ** 48 - 2 ** 40 });
const time = Type.Integer({ minimum: 0, maximum: 2 ** 47 });
const shift = Type.Integer({ minimum: -(2 ** 46), maximum: 2 ** 46 });

const rangeOf = ({ minimum, maximum }: { readonly minimum: number; readonly maximum: number }): Type.TInteger =>
  Type.Integer({ minimum, maximum });
const orNull = (schema: Type.TSchema): Type.TSchema => Type.Union([schema, Type.Null()]);

const destinationFields = {
  kind: Type.String(),
  name: Type.String(),
  filter: Type.String(),
  messagesMax: orNull(rangeOf(streamKeys.max_messages)),
  bytesMax: orNull(rangeOf(streamKeys.max_bytes)),
  extraFilters: Type.Optional(Type.Array(Type.String(), { minItems: 1, maxItems: streamKeys.extra_filters.maxItems })),
  source: Type.Enum(["configuration", "api", "removed"]),
  nextOffset: offset,
};

const destinationMessage = Type.Object({ ...queuedMessage.properties, arrived: time }, exact);

const queueMessageFields = {
  kind: Type.String(),
  queue: Type.String(),
  offset,
  attempts: rangeOf({ ...queueKeys.max_attempts, minimum: 0 }),
  clockShift: Type.Optional(shift),
  message: destinationMessage,
};

const missingMessages = Type.Union([
  Type.Object({ from: Type.Enum(["sessions", "unknown"]), messages: count }, exact),
  Type.Object({ from: Type.Literal("queue"), name: Type.String(), messages: count }, exact),
  Type.Object(
    { from: Type.Literal("stream"), name: Type.String(), messages: count, firstOffset: offset, lastOffset: offset },
    exact,
  ),
]);

/** The schema of each kind of line. */
export const lineSchemas: { readonly [Kind in ArchiveLine["kind"]]: ReturnType<typeof Type.Object> } = {
  "akasa-export": Type.Object({ kind: Type.String(), version: count }, exact),
  session: Type.Object(
    {
      kind: Type.String(),
      clientId,
      expirySeconds: uint32,
      offlineSince: count,
      sentTo: count,
      receiveMaximum: Type.Integer({ minimum: 0, maximum: 0xffff }),
      lastConnection: Type.Optional(Type.String()),
    },
    exact,
  ),
  subscription: Type.Object(
    {
      kind: Type.String(),
      clientId,
      filter: Type.String({ minLength: 1 }),
      options: Type.Integer({ minimum: 0, maximum: 0x3f }),
      identifier: Type.Integer({ minimum: 0, maximum: 268_435_455 }),
      isAssigned: Type.Optional(Type.Literal(true)),
      isReplaying: Type.Optional(Type.Literal(true)),
    },
    exact,
  ),
  replay: Type.Object({ kind: Type.String(), clientId, position: Type.String({ minLength: 1 }) }, exact),
  "flow-filter": Type.Object({ kind: Type.String(), clientId, filter: Type.String({ minLength: 1 }) }, exact),
  record: Type.Object(
    { kind: Type.String(), clientId, of: Type.Enum([...recordKinds]), value: Type.Object({}) },
    exact,
  ),
  will: Type.Object({ kind: Type.String(), clientId, delaySeconds: uint32, message }, exact),
  received: Type.Object({ kind: Type.String(), clientId, packetId }, exact),
  queued: Type.Object(
    {
      kind: Type.String(),
      message: Type.Union([queuedMessage, Type.Null()]),
      places: Type.Array(place, { minItems: 1 }),
    },
    exact,
  ),
  retained: Type.Object({ kind: Type.String(), message }, exact),
  delayed: Type.Object({ kind: Type.String(), due: count, message }, exact),
  stream: Type.Object(
    {
      ...destinationFields,
      ageSecondsMax: orNull(rangeOf(streamKeys.max_age_seconds)),
      messagesPerTopicMax: Type.Optional(rangeOf(streamKeys.max_messages_per_topic)),
      orderBy: Type.Optional(Type.String({ pattern: streamKeys.order_by.pattern })),
      ackTimeoutSeconds: Type.Optional(rangeOf(streamKeys.ack_timeout_seconds)),
      wasCompacted: Type.Optional(Type.Literal(true)),
    },
    exact,
  ),
  erased: Type.Object({ kind: Type.String(), stream: Type.String(), offset, count: offset }, exact),
  "consumer-group": Type.Object(
    {
      kind: Type.String(),
      stream: Type.String(),
      name: Type.String(),
      filter: orNull(Type.String()),
      nextOffset: offset,
      pending: Type.Array(Type.Tuple([offset, Type.String()])),
      totals: Type.Object({ acknowledged: count, redelivered: count, expired: count }, exact),
    },
    exact,
  ),
  "stream-message": Type.Object(
    {
      kind: Type.String(),
      stream: Type.String(),
      offset,
      timestamp: time,
      clockShift: Type.Optional(shift),
      message: destinationMessage,
    },
    exact,
  ),
  cursor: Type.Object(
    {
      kind: Type.String(),
      stream: Type.String(),
      clientId,
      filter: Type.String({ minLength: 1 }),
      offset,
      latestBefore: Type.Optional(offset),
    },
    exact,
  ),
  queue: Type.Object(
    {
      ...destinationFields,
      attemptsMax: rangeOf(queueKeys.max_attempts),
      ackTimeoutSeconds: rangeOf(queueKeys.ack_timeout_seconds),
      whenFull: Type.Enum([...queueKeys.when_full.enum]),
      retryDelaySeconds: Type.Optional(rangeOf(queueKeys.retry_delay_seconds)),
      retryDelaySecondsMax: Type.Optional(rangeOf(queueKeys.max_retry_delay_seconds)),
      orderBy: Type.Optional(Type.String({ pattern: queueKeys.order_by.pattern })),
      workerQosMin: Type.Optional(rangeOf(queueKeys.min_worker_qos)),
      deadLetterAgeSecondsMax: Type.Optional(rangeOf(queueKeys.max_dead_letter_age_seconds)),
      totals: Type.Object({ acknowledged: count, redelivered: count, expired: count }, exact),
    },
    exact,
  ),
  "queue-message": Type.Object(queueMessageFields, exact),
  "dead-letter": Type.Object(
    {
      ...queueMessageFields,
      failure: Type.Enum(["rejected", "timeout", "disconnected"]),
      failedAt: time,
      failureClockShift: Type.Optional(shift),
    },
    exact,
  ),
  "clock-step": Type.Object(
    { kind: Type.String(), from: time, shift, floors: Type.Array(Type.Tuple([Type.String(), time])) },
    exact,
  ),
  end: Type.Object({ kind: Type.String(), missing: Type.Optional(Type.Array(missingMessages)) }, exact),
};

/** Maximum JSON nesting depth. An export needs five levels, for user properties. */
const depthMax = 8;

/**
 * Returns false if the JSON is nested too deeply: parsing millions of brackets would take gigabytes. Skips strings,
 * which make up nearly all of a large line.
 */
function isShallow(text: string): boolean {
  const signs = /["[\]{}]/g;
  let depth = 0;
  for (let found = signs.exec(text); found !== null; found = signs.exec(text)) {
    const sign = found[0];
    if (sign === '"') signs.lastIndex = stringEnd(text, signs.lastIndex);
    else if (sign === "]" || sign === "}") depth--;
    else if (++depth > depthMax) return false;
  }
  return true;
}

/** Returns the offset after the next unescaped quotation mark. */
function stringEnd(text: string, begin: number): number {
  for (let end = text.indexOf('"', begin); end >= 0; end = text.indexOf('"', end + 1)) {
    let slashes = 0;
    while (text[end - 1 - slashes] === "\\") slashes++;
    if (slashes % 2 === 0) return end + 1;
  }
  return text.length;
}

/** Reads the lines of one export. */
export class LineParser {
  /** Validators, compiled on first use. Interpreting a schema is a hundred times slower. */
  readonly #checks = new Map<string, ReturnType<typeof Compile>>();

  /** @throws AkasaError `file_malformed` with the line's number */
  parse(text: string, number: number): ArchiveLine {
    if (!isShallow(text)) throw badLine(number, "lists or objects are nested more deeply than in an export");
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch (error) {
      throw badLine(number, error);
    }
    const kind = typeof value === "object" && value !== null && "kind" in value ? String(value.kind) : "";
    if (!Object.hasOwn(lineSchemas, kind)) {
      throw badLine(number, `expected an object whose "kind" is one of ${Object.keys(lineSchemas).join(", ")}`);
    }
    const check = this.#checkOf(kind as ArchiveLine["kind"]);
    if (!check.Check(value)) {
      const cause = causeOf(check.Errors(value)[1]);
      throw badLine(number, `invalid ${kind} line: ${cause} (export format: docs/guide/backup.md)`);
    }
    return value as ArchiveLine;
  }

  #checkOf(kind: ArchiveLine["kind"]): ReturnType<typeof Compile> {
    const known = this.#checks.get(kind);
    if (known !== undefined) return known;
    const check = Compile(lineSchemas[kind]);
    this.#checks.set(kind, check);
    return check;
  }
}

/** Describes the first violation of a schema, without quoting a value. */
function causeOf([first]: ReturnType<ReturnType<typeof Compile>["Errors"]>[1]): string {
  if (first === undefined) return "it does not match the schema";
  const field = first.instancePath.slice(1, 100).replaceAll("/", ".");
  const problem = first.keyword === "boolean" ? "is not a known field" : first.message;
  return `${field === "" ? "it" : JSON.stringify(field)} ${problem}`;
}

/** Returns the error for an invalid line of an export. */
export function badLine(number: number, why: unknown): AkasaError {
  const cause = why instanceof Error ? why : null;
  return new AkasaError(
    "file_malformed",
    `line ${number}: ${cause?.message ?? String(why)}`,
    cause === null ? {} : { cause },
  );
}
