import { assert } from "../base/mod.ts";
import { packetTypeNames, PacketType, ProtocolError, type ProtocolVersion, ReasonCode } from "../protocol/mod.ts";
import { variableByteIntegerMax, variableByteIntegerSize, writeVariableByteInteger } from "./variable-byte-integer.ts";

// The fixed header (MQTT 5.0 section 2.1)
//
//   first byte         packet type(4) | flags(4)
//   remaining length   variable byte integer: the bytes that follow

/** The sender of a packet. Some types, codes and properties are valid in only one direction. */
export type Sender = "client" | "server";

/** The required flags by packet type [MQTT-2.1.3-1]. PUBLISH flags are variable and are decoded with the packet. */
const flagsByType: readonly number[] = [0, 0, 0, 0, 0, 0, 2, 0, 2, 0, 2, 0, 0, 0, 0, 0];

function setOf(...types: readonly PacketType[]): number {
  return types.reduce((set, type) => set | (1 << type), 0);
}

const { publish, puback, pubrec, pubrel, pubcomp, disconnect, auth } = PacketType;
const both = setOf(publish, puback, pubrec, pubrel, pubcomp);
const fromClient = both | setOf(PacketType.connect, PacketType.subscribe, PacketType.unsubscribe, PacketType.pingreq);
const fromServer = both | setOf(PacketType.connack, PacketType.suback, PacketType.unsuback, PacketType.pingresp);

/** The types a side may send, as bits (section 2.1.2, table 2-1). */
const typesFrom: Readonly<Record<Sender, { readonly v3: number; readonly v5: number }>> = {
  client: { v3: fromClient | setOf(disconnect), v5: fromClient | setOf(disconnect, auth) },
  server: { v3: fromServer, v5: fromServer | setOf(disconnect, auth) },
};

/**
 * Checks a packet's first byte: the type must exist and be valid for the sender, and the reserved flags must be correct
 * (MQTT 5.0 section 2.1). `decodePublish` checks the PUBLISH flags. For CONNECT, call this after `decodeConnect`,
 * because the version is in the body.
 * @throws ProtocolError 0x81 for an unknown type or invalid flags, 0x82 for a type that the sender may not send
 */
export function checkFlags(first: number, version: ProtocolVersion, sender: Sender = "client"): void {
  const type = first >> 4;
  const types = typesFrom[sender];
  if ((((version === 5 ? types.v5 : types.v3) >> type) & 1) === 0) refuseType(type, version, sender);
  // 3.1 has no fixed flag values (its section 2.1): DUP may be set on PUBREL, SUBSCRIBE and UNSUBSCRIBE, and the unused
  // bits are ignored.
  if (type === publish || version === 3) return;
  // [MQTT-2.1.3-1] [MQTT-3.6.1-1] [MQTT-3.8.1-1] [MQTT-3.10.1-1] [MQTT-3.14.1-1] [MQTT-3.15.1-1], 3.1.1: [MQTT-2.2.2-2]
  if ((first & 0x0f) !== flagsByType[type]) {
    throw new ProtocolError(
      ReasonCode.malformedPacket,
      "MQTT-2.1.3-1",
      `the reserved flags of ${packetTypeNames[type]?.toUpperCase()} are wrong`,
    );
  }
}

function refuseType(type: number, version: ProtocolVersion, sender: Sender): never {
  if (type === 0 || (type === auth && version !== 5)) {
    throw new ProtocolError(ReasonCode.malformedPacket, "2.1.2", `packet type ${type} is reserved`);
  }
  throw new ProtocolError(
    ReasonCode.protocolError,
    "2.1.2",
    `${packetTypeNames[type]?.toUpperCase()} must not be sent by a ${sender}`,
  );
}

/** Bytes of a whole packet whose body takes `remaining` bytes. */
export function wholeSize(remaining: number): number {
  assert(remaining <= variableByteIntegerMax, "a packet to send is longer than MQTT allows");
  return 1 + variableByteIntegerSize(remaining) + remaining;
}

/** Writes the fixed header of a packet other than PUBLISH. Returns the offset of the body. */
export function writeFixedHeader(target: Buffer, at: number, type: PacketType, remaining: number): number {
  target[at] = (type << 4) | (flagsByType[type] as number);
  return writeVariableByteInteger(target, at + 1, remaining);
}
