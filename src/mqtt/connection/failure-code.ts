import { connectCodes } from "../../foundation/codec/mod.ts";
import { type PacketType, PacketType as Type, ReasonCode } from "../../foundation/protocol/mod.ts";

const always = [ReasonCode.unspecifiedError, ReasonCode.implementationSpecificError, ReasonCode.notAuthorized];
const ack = [
  ...always,
  ReasonCode.topicNameInvalid,
  ReasonCode.packetIdentifierInUse,
  ReasonCode.quotaExceeded,
  ReasonCode.payloadFormatInvalid,
];
const unsuback = [...always, ReasonCode.topicFilterInvalid, ReasonCode.packetIdentifierInUse];

/** The failure codes that each response packet may carry (MQTT 5.0 section 2.4). */
const failures: ReadonlyMap<PacketType, ReadonlySet<number>> = new Map<PacketType, ReadonlySet<number>>([
  [Type.connack, connectCodes],
  [Type.puback, new Set<ReasonCode>(ack)],
  [Type.pubrec, new Set<ReasonCode>(ack)],
  [
    Type.suback,
    new Set<ReasonCode>([
      ...unsuback,
      ReasonCode.quotaExceeded,
      ReasonCode.sharedSubscriptionsNotSupported,
      ReasonCode.subscriptionIdentifiersNotSupported,
      ReasonCode.wildcardSubscriptionsNotSupported,
    ]),
  ],
  [Type.unsuback, new Set<ReasonCode>(unsuback)],
]);

/** Returns `code` if the packet type may carry it, and 0x80 otherwise. */
export function failureIn(type: PacketType, code: ReasonCode): ReasonCode {
  return failures.get(type)?.has(code) === true ? code : ReasonCode.unspecifiedError;
}
