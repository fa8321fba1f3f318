// The export format: one JSON object per line. Defines the line types, their schemas and the parser.
import { Type } from "typebox";
import { Compile } from "typebox/schema";
import { AkasaError } from "../base/mod.ts";
import type { MessageLine } from "./message-line.ts";

/** Version of the export format. */
export const archiveVersion = 1;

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

/** The first line. */
export interface HeadLine {
  readonly kind: "akasa-export";
  readonly version: number;
}

/** The last line. An export without it is truncated. */
export interface EndLine {
  readonly kind: "end";
}

/** A line of an export. A session's line precedes all lines that refer to the session. */
export type ArchiveLine =
  | HeadLine
  | SessionLine
  | SubscriptionLine
  | WillLine
  | ReceivedLine
  | QueuedLine
  | RetainedLine
  | DelayedLine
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

const schemas: { readonly [Kind in ArchiveLine["kind"]]: ReturnType<typeof Type.Object> } = {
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
    },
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
  end: Type.Object({ kind: Type.String() }, exact),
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
    if (!Object.hasOwn(schemas, kind)) {
      throw badLine(number, `expected an object whose "kind" is one of ${Object.keys(schemas).join(", ")}`);
    }
    if (!this.#checkOf(kind as ArchiveLine["kind"]).Check(value)) {
      throw badLine(number, `invalid ${kind} line (see docs/guide/durability.md for the export format)`);
    }
    return value as ArchiveLine;
  }

  #checkOf(kind: ArchiveLine["kind"]): ReturnType<typeof Compile> {
    const known = this.#checks.get(kind);
    if (known !== undefined) return known;
    const check = Compile(schemas[kind]);
    this.#checks.set(kind, check);
    return check;
  }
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
