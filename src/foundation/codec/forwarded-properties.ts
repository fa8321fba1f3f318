import { noProperties, type Properties } from "../protocol/mod.ts";
import { decodePropertyList, encodePropertyList, propertyListSize } from "./properties.ts";
import { Reader } from "./reader.ts";

// The properties that subscribers receive unchanged ([MQTT-3.3.2-4] and [MQTT-3.3.2-15] to [MQTT-3.3.2-20]): Payload
// Format Indicator, Content Type, Response Topic, Correlation Data and User Properties. Messages keep them in PUBLISH
// wire format, without the length prefix.

const noBytes = Buffer.alloc(0);

function forwardedOf(properties: Readonly<Properties>): Properties {
  const { payloadFormatIndicator, contentType, responseTopic, correlationData, userProperties } = properties;
  const forwarded: Properties = {};
  if (payloadFormatIndicator !== undefined) forwarded.payloadFormatIndicator = payloadFormatIndicator;
  if (contentType !== undefined) forwarded.contentType = contentType;
  if (responseTopic !== undefined) forwarded.responseTopic = responseTopic;
  if (correlationData !== undefined) forwarded.correlationData = correlationData;
  if (userProperties !== undefined) forwarded.userProperties = userProperties;
  return forwarded;
}

/**
 * Encodes the forwarded properties and omits all others.
 * @throws TypeError if the Message Expiry Interval is too large
 */
export function encodeForwardedProperties(properties: Readonly<Properties>): Buffer {
  if (properties === noProperties) return noBytes;
  return encoded(properties, "allocUnsafeSlow");
}

/** Like {@link encodeForwardedProperties}, but faster, for bytes that are not kept: they share Node's buffer pool. */
export function transientForwardedProperties(properties: Readonly<Properties>): Buffer {
  return encoded(properties, "allocUnsafe");
}

function encoded(properties: Readonly<Properties>, allocation: "allocUnsafe" | "allocUnsafeSlow"): Buffer {
  // The interval is encoded later, when an error would hit a commit or a subscriber instead of the caller.
  if ((properties.messageExpiryInterval ?? 0) > 0xffff_ffff)
    throw new TypeError("messageExpiryInterval must be at most 4294967295 seconds");
  const forwarded = forwardedOf(properties);
  const size = propertyListSize(forwarded);
  const bytes = Buffer[allocation](size);
  encodePropertyList(bytes, 0, forwarded);
  return bytes;
}

/**
 * Decodes the forwarded properties of a message. Omits Topic Alias and Message Expiry Interval, which may be present if
 * the bytes are still from the received PUBLISH.
 * @throws ProtocolError if the bytes are not valid PUBLISH properties
 */
export function decodeForwardedProperties(bytes: Buffer, start: number, end: number): Properties {
  return forwardedOf(decodePropertyList(new Reader(bytes, start, end), "clientPublish"));
}
