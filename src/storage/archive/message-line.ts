import { checkText, decodeForwardedProperties, encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import { type Properties, type Qos, routedTopicName } from "../../foundation/protocol/mod.ts";
import { Publication, type PublicationTopic } from "../store/mod.ts";

/** The properties that are forwarded to subscribers. */
export type PropertiesLine = Pick<
  Properties,
  "payloadFormatIndicator" | "contentType" | "responseTopic" | "userProperties"
> & {
  /** Base64. */
  readonly correlationData?: string;
};

/** A message in an export line. */
export interface MessageLine {
  readonly topic: string;
  /** Only in a queued message whose topic a `deliver` hook has changed: the topic to which it was published. */
  readonly publishedTopic?: string;
  readonly qos: Qos;
  readonly retain: boolean;
  /** Base64. */
  readonly payload: string;
  readonly properties: PropertiesLine;
  /** Message Expiry Interval in seconds, counted from its arrival; null: it does not expire. */
  readonly expirySeconds: number | null;
  /** When it arrived, in milliseconds since 1970. */
  readonly arrived: number;
  /** Client identifier of the publisher; "": the server. */
  readonly publisher: string;
  /** User name of the publisher; "": none. Only a broker with flows records it. */
  readonly userName?: string;
  /** The publisher of a retained message, for `acl.check_retained_source`. */
  readonly author?: string;
}

/** Converts a publication whose `receivedAt` is wall clock time. */
export function messageToLine(publication: Publication): MessageLine {
  const { bytes, propertiesStart, propertiesEnd, messageExpiryInterval, publishedTopic, userName } = publication;
  return {
    topic: publication.topic.name,
    ...(publishedTopic === null ? {} : { publishedTopic }),
    qos: publication.qos,
    retain: publication.retain,
    payload: publication.payload.toString("base64"),
    properties: propertiesToLine(decodeForwardedProperties(bytes, propertiesStart, propertiesEnd)),
    expirySeconds: messageExpiryInterval < 0 ? null : messageExpiryInterval,
    // Store time has fractional milliseconds, but the export format needs integers.
    arrived: Math.max(0, Math.round(publication.receivedAt)),
    publisher: publication.publisherId,
    ...(userName === null ? {} : { userName }),
    ...(publication.author === null ? {} : { author: publication.author }),
  };
}

/** Converts a message's properties to the export format. */
export function propertiesToLine({ correlationData, ...others }: Properties): PropertiesLine {
  if (correlationData === undefined) return others;
  return { ...others, correlationData: Buffer.from(correlationData).toString("base64") };
}

/** @throws ProtocolError if MQTT does not allow the topic or a property */
export function messageFromLine(line: MessageLine): Publication {
  const { correlationData, ...others } = line.properties;
  const publication = new Publication({
    topic: topicOf(line.topic),
    payload: Buffer.from(line.payload, "base64"),
    properties: encodeForwardedProperties({
      ...others,
      ...(correlationData === undefined ? {} : { correlationData: Buffer.from(correlationData, "base64") }),
    }),
    qos: line.qos,
    retain: line.retain,
    messageExpiryInterval: line.expirySeconds ?? -1,
    receivedAt: line.arrived,
    publisherId: line.publisher,
    userName: line.userName ?? null,
  });
  if (line.publishedTopic !== undefined) publication.publishedTopic = topicOf(line.publishedTopic).name;
  publication.author = line.author ?? null;
  return publication;
}

function topicOf(text: string): PublicationTopic {
  const bytes = Buffer.from(text, "utf8");
  checkText(bytes, 0, bytes.length);
  return { name: routedTopicName(text), bytes };
}
