import { parseQuantity } from "../../foundation/base/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";

/** The packets that accept properties, named as in mosquitto's commands. */
type PacketName = "connect" | "publish" | "subscribe" | "unsubscribe" | "disconnect" | "will";

type PropertyValue = string | number | boolean | Buffer | Record<string, string[]>;

/** Properties in the format of the client library. */
export type PacketProperties = Readonly<Record<string, PropertyValue>>;

/** Properties of MQTT 5 for each kind of packet. */
export type GivenProperties = Readonly<Partial<Record<PacketName, PacketProperties>>>;

type Kind = "text" | "bytes" | "number" | "flag";

/** For each property: its name in the library, its type, and the packets that can carry it. */
const known: Readonly<Record<string, readonly [name: string, kind: Kind, packets: readonly PacketName[]]>> = {
  "content-type": ["contentType", "text", ["publish", "will"]],
  "correlation-data": ["correlationData", "bytes", ["publish", "will"]],
  "maximum-packet-size": ["maximumPacketSize", "number", ["connect"]],
  "message-expiry-interval": ["messageExpiryInterval", "number", ["publish", "will"]],
  "payload-format-indicator": ["payloadFormatIndicator", "flag", ["publish", "will"]],
  "receive-maximum": ["receiveMaximum", "number", ["connect"]],
  "request-problem-information": ["requestProblemInformation", "flag", ["connect"]],
  "request-response-information": ["requestResponseInformation", "flag", ["connect"]],
  "response-topic": ["responseTopic", "text", ["publish", "will"]],
  "session-expiry-interval": ["sessionExpiryInterval", "number", ["connect", "disconnect"]],
  "subscription-identifier": ["subscriptionIdentifier", "number", ["subscribe"]],
  "topic-alias-maximum": ["topicAliasMaximum", "number", ["connect"]],
  "will-delay-interval": ["willDelayInterval", "number", ["will"]],
};

const packetNames: readonly string[] = ["connect", "publish", "subscribe", "unsubscribe", "disconnect", "will"];

/**
 * Parses the concatenated -D arguments: packet, property and value, plus a name for a user property.
 * @throws CommandError
 */
export function givenProperties(args: readonly string[]): GivenProperties {
  const given: Partial<Record<PacketName, Record<string, PropertyValue>>> = {};
  for (let at = 0; at < args.length;) {
    const [packet = "", property = "", value, userValue] = args.slice(at, at + 4);
    if (!isPacketName(packet)) throw usageError(`"${packet}" is not one of ${packetNames.join(", ")}`);
    const properties = (given[packet] ??= {});
    if (property === "user-property") {
      if (value === undefined || userValue === undefined) throw usageError("user-property needs a name and a value");
      const users = (properties["userProperties"] ??= {}) as Record<string, string[]>;
      users[value] = [...(Object.hasOwn(users, value) ? (users[value] ?? []) : []), userValue];
      at += 4;
      continue;
    }
    const [name, kind, packets] = (Object.hasOwn(known, property) ? known[property] : undefined) ?? ["", "text", []];
    if (!packets.includes(packet)) throw usageError(`${packet} has no property "${property}"`);
    if (value === undefined) throw usageError(`${property} needs a value`);
    properties[name] = valueOf(property, kind, value);
    at += 3;
  }
  return given;
}

function valueOf(property: string, kind: Kind, text: string): PropertyValue {
  if (kind === "text") return text;
  if (kind === "bytes") return Buffer.from(text);
  const unit = property.endsWith("-interval") ? "seconds" : property.endsWith("-size") && "bytes";
  const digits = String(unit === false ? text : (parseQuantity(text, unit) ?? text));
  const number = Number(digits);
  const max = kind === "flag" ? 1 : 0xffff_ffff;
  if (!/^\d+$/.test(digits) || number > max) throw usageError(`${property} must be an integer from 0 to ${max}`);
  return kind === "flag" ? number === 1 : number;
}

function isPacketName(text: string): text is PacketName {
  return packetNames.includes(text);
}

function usageError(text: string): CommandError {
  return new CommandError(ExitCode.usage, `-D: ${text}; such as -D publish content-type text/plain`);
}
