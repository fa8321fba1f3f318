/**
 * Encodes and decodes packets. This is the only layer that knows the wire formats of MQTT 3.1, 3.1.1 and 5.0.
 *
 * - {@link parseFrames} splits received bytes into packets, and applies the size limit before buffering a body. {@link
 *   checkFlags} validates the first byte of each packet.
 * - PUBLISH and its acknowledgements are decoded into reused frames and encoded without allocating. Other packets are
 *   decoded into the types of `protocol/`. To encode, call `xSize` and then `encodeX` with a buffer and an offset.
 * - {@link decodePacket} and {@link encodePacket} handle any packet in either direction.
 *
 * Decoding throws only ProtocolError, for any input. Encoding a value that does not fit its field, such as a string
 * longer than 65,535 bytes, throws an AssertionError.
 */
export { AckFrame, ackSizeMax, decodeAck, encodeAck } from "./ack.ts";
export { decodeAuth } from "./auth.ts";
export { connackSize, connectCodes } from "./connack.ts";
export { decodeConnect, sniffVersion } from "./connect.ts";
export { decodeDisconnect } from "./disconnect.ts";
export { checkFlags } from "./fixed-header.ts";
export {
  decodeForwardedProperties,
  encodeForwardedProperties,
  transientForwardedProperties,
} from "./forwarded-properties.ts";
export {
  parseFrames,
  type FrameTarget,
  hasSecondPacket,
  keep,
  PartialFrame,
  peekFrames,
  removePingreqs,
  resume,
} from "./frame.ts";
export { decodePacket, encodePacket, packetSize, writePacket } from "./packet.ts";
export {
  copyForwarded,
  decodePublish,
  encodePublish,
  encodePublishHead,
  type PublishBody,
  PublishFrame,
  PublishHead,
  publishSize,
} from "./publish.ts";
export { publishParts } from "./publish-packet.ts";
export { decodeSubscribe } from "./subscribe.ts";
export { checkText } from "./text.ts";
export { type Answer, trimProperties } from "./trim-properties.ts";
export { decodeUnsubscribe } from "./unsubscribe.ts";
export { variableByteIntegerSize } from "./variable-byte-integer.ts";
