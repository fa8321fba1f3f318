// A dead letter remembers its id and how far it got through the steps. Both travel in an envelope that the store keeps
// like any other message: a reserved publisher identifier, and two user properties after the message's own. Clients
// cannot use the reserved identifier, so they cannot forge an envelope to skip steps or to choose an id.
import { encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import { type Properties, type Qos, routedTopicName } from "../../foundation/protocol/mod.ts";
import { Publication } from "../../storage/store/mod.ts";
import { propertiesOf, withParts } from "./steps/step-message.ts";

const envelopePublisher = "$dead/";
const publisherProperty = "akasa-publisher";
const retryProperty = "akasa-retry";

/** The windows of a retry point precede these two properties, in base64 and in pieces that fit into a property. */
const windowsProperty = "akasa-windows";
const windowsPiece = /.{1,60000}/g;

/** Where a retry of a dead letter continues. */
export interface RetryPoint {
  /** The id that the message had when it was rejected. */
  readonly id: number | bigint;
  /** How many modules and time windows the message has passed. A retry starts after the last of them. */
  readonly modules: number;
  /** Present for a time window that has just closed, and for a new message from a source. */
  readonly isFirstAttempt?: true | undefined;
  /** Present if the message is the result of a time window, or derives from such a result. */
  readonly result?: WindowResult | undefined;
  /** The result of a `time` step before the last module, or the time of a Kafka record, in RFC 3339 format. */
  readonly time?: string;
  /** The `for_each` parts that were rejected. Absent: the whole message. */
  readonly parts?: readonly PartAddress[];
  /** The windows that the message has completed, in JSON, by step and part. A retry uses them instead of entering. */
  readonly windows?: Readonly<Record<string, string>> | undefined;
}

/** Relates a result of a time window to the other results of that window. */
export interface WindowResult {
  readonly id: number | bigint;
  /** It differs from `id` in a correction. */
  readonly firstId: number | bigint;
  /** The `modules` of the retry point after the window's step. */
  readonly position: number;
  /** Identifies the window for `RowOwners`. The topic is a digest. Present once the result has left its step. */
  readonly window?: readonly [key: string, start: number, topic: string];
}

/** True if newer messages may have overtaken the message with this retry point. */
export function isRetry(point: RetryPoint | undefined): boolean {
  return point !== undefined && point.isFirstAttempt !== true;
}

/** Identifies one `for_each` part of a message. */
export interface PartAddress {
  /** The index of the element in each `for_each` step, outermost first. */
  readonly path: readonly number[];
  /** The length of the list in each of these steps. Absent or empty for a dead letter from version 0.8.0 or earlier. */
  readonly sizes?: readonly number[];
  readonly id: number | bigint;
}

/** The parts of a message that a module can change, copied so that they can be sent to another thread. */
export interface PlainMessage {
  readonly topic: string;
  readonly payload: Uint8Array;
  /** Encoded as in a PUBLISH, without their length. */
  readonly properties: Buffer;
  readonly qos: Qos;
  readonly retain: boolean;
}

export function plainMessageOf(publication: Publication): PlainMessage {
  const { topic, payload, bytes, propertiesStart, propertiesEnd, qos, retain } = publication;
  const properties = Buffer.from(new Uint8Array(bytes.subarray(propertiesStart, propertiesEnd)).buffer);
  return { topic: topic.name, payload: new Uint8Array(payload), properties, qos, retain };
}

/** The message that a module derived from `origin`. */
export function publicationFrom(origin: Publication, message: PlainMessage): Publication {
  const { topic, payload, properties, qos, retain } = message;
  const parts = { payload, properties: Buffer.from(properties), qos, retain };
  return withParts(origin, { ...parts, topic: { name: routedTopicName(topic), bytes: Buffer.from(topic) } });
}

/** Puts a message into an envelope. */
export function wrap(publication: Publication, retry: RetryPoint): Publication {
  const own = propertiesOf(publication).userProperties ?? [];
  const pieces = retry.windows && Buffer.from(JSON.stringify(retry.windows)).toString("base64").match(windowsPiece);
  const added = [
    ...(pieces ?? []).map((piece) => [windowsProperty, piece] as const),
    [publisherProperty, publication.publisherId],
    [retryProperty, formatRetryPoint(retry) + (pieces ? ` +${pieces.length}` : "")],
  ] as const;
  return withUserProperties(publication, [...own, ...added], envelopePublisher);
}

/** Returns null for a message without an envelope, which includes dead letters that older releases stored. */
export function unwrap(
  envelope: Publication,
): { readonly publication: Publication; readonly retry: RetryPoint } | null {
  if (envelope.publisherId !== envelopePublisher) return null;
  const all = propertiesOf(envelope).userProperties ?? [];
  const [publisher, point] = all.slice(-2);
  const retry = parseRetryPoint(point?.[1] ?? "");
  if (publisher?.[0] !== publisherProperty || point?.[0] !== retryProperty || retry === null) return null;
  const end = -2 - Number(/ \+(\d+)$/.exec(point[1])?.[1] ?? 0);
  const pieces = all.slice(end, -2).map(([, piece]) => piece);
  const publication = withUserProperties(envelope, all.slice(0, end), publisher[1]);
  // Unlike a dead letter, a message that was moved from another queue still expires.
  publication.messageExpiryInterval = envelope.messageExpiryInterval;
  if (pieces.length === 0) return { publication, retry };
  const windows = JSON.parse(Buffer.from(pieces.join(""), "base64").toString()) as RetryPoint["windows"];
  return { publication, retry: { ...retry, windows } };
}

/**
 * `ID/MODULES`, optionally followed by `@TIME`, ` first`, ` ~POSITION:FIRST:ID`, ` ^WINDOW`, and ` PATH=ID/SIZES` for
 * each part. `WINDOW` is JSON in base64url.
 */
function formatRetryPoint({ id, modules, time, isFirstAttempt, result, parts = [] }: RetryPoint): string {
  const head = time === undefined ? `${id}/${modules}` : `${id}/${modules}@${time}`;
  return [
    isFirstAttempt ? `${head} first` : head,
    ...(result === undefined ? [] : [`~${result.position}:${result.firstId}:${result.id}`]),
    ...(result?.window === undefined ? [] : [`^${Buffer.from(JSON.stringify(result.window)).toString("base64url")}`]),
    ...parts.map((part) => `${part.path.join(".")}=${part.id}/${part.sizes?.join(".") ?? ""}`),
  ].join(" ");
}

function parseRetryPoint(text: string): RetryPoint | null {
  const [, id, modules, time, rest = ""] = /^(\d+)\/(\d+)(?:@(\S+))?( .*)?$/.exec(text) ?? [];
  if (id === undefined) return null;
  const parts = Array.from(rest.matchAll(/ ([\d.]+)=(\d+)(?:\/([\d.]+))?/g), ([, path = "", digits = "", sizes]) => {
    return {
      path: path.split(".").map(Number),
      id: parseId(digits),
      ...(sizes && { sizes: sizes.split(".").map(Number) }),
    };
  });
  const [, position, firstId = "", resultId = ""] = / ~(\d+):(\d+):(\d+)/.exec(rest) ?? [];
  const [, encoded] = / \^(\S+)/.exec(rest) ?? [];
  const window = encoded && (JSON.parse(Buffer.from(encoded, "base64url").toString()) as WindowResult["window"]);
  return {
    id: parseId(id),
    modules: Number(modules),
    ...(time !== undefined && { time }),
    ...(rest.startsWith(" first") && { isFirstAttempt: true }),
    ...(position !== undefined && {
      result: {
        id: parseId(resultId),
        firstId: parseId(firstId),
        position: Number(position),
        ...(window && { window }),
      },
    }),
    ...(parts.length > 0 && { parts }),
  };
}

export function parseId(digits: string): number | bigint {
  return Number.isSafeInteger(Number(digits)) ? Number(digits) : BigInt(digits);
}

/** The message itself, with or without an envelope. */
export function contentOf(publication: Publication): Publication {
  return unwrap(publication)?.publication ?? publication;
}

/** A copy with other user properties. It does not expire, because a dead letter waits for an operator. */
export function withUserProperties(
  publication: Publication,
  userProperties: NonNullable<Properties["userProperties"]>,
  publisherId: string = publication.publisherId,
): Publication {
  const { topic, payload, qos, retain, receivedAt, userName } = publication;
  const head = { topic, payload, qos, retain, messageExpiryInterval: -1, receivedAt, publisherId, userName };
  const properties = encodeForwardedProperties({ ...propertiesOf(publication), userProperties });
  return new Publication({ ...head, properties });
}
