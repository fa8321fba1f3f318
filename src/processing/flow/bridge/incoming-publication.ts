import type { IPublishPacket } from "mqtt";
import { transientForwardedProperties } from "../../../foundation/codec/mod.ts";
import { isTopicName, type Properties, topicName } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { transientPublication } from "../batch.ts";

/** Converts a PUBLISH from another broker. Returns null if its topic is invalid. */
export function incomingPublication(packet: IPublishPacket, publisherId: string): Publication | null {
  const { topic, payload, qos, retain, properties = {} } = packet;
  if (!isTopicName(topic)) return null;
  return transientPublication({
    topic: { name: topicName(topic), bytes: Buffer.from(topic) },
    payload: typeof payload === "string" ? Buffer.from(payload) : payload,
    properties: transientForwardedProperties(propertiesOf(properties)),
    qos,
    retain,
    messageExpiryInterval: properties.messageExpiryInterval ?? -1,
    receivedAt: 0,
    publisherId,
  });
}

function propertiesOf(given: NonNullable<IPublishPacket["properties"]>): Properties {
  const { payloadFormatIndicator, contentType, responseTopic, correlationData, userProperties } = given;
  const pairs = Object.entries(userProperties ?? {}).flatMap(([name, value]) =>
    [value].flat().map((each) => [name, each] as const),
  );
  return {
    ...(payloadFormatIndicator === undefined ? {} : { payloadFormatIndicator: payloadFormatIndicator ? 1 : 0 }),
    ...(contentType === undefined ? {} : { contentType }),
    ...(responseTopic === undefined ? {} : { responseTopic }),
    ...(correlationData === undefined ? {} : { correlationData }),
    ...(pairs.length === 0 ? {} : { userProperties: pairs }),
  };
}
