import { AkasaError, isObject, parseJson } from "../../foundation/base/mod.ts";
import type { TrialMessage } from "../../mqtt/hooks/mod.ts";
import { isTopicName, noProperties, type Properties } from "../../foundation/protocol/mod.ts";
import { readWholeText } from "./read-text-file.ts";

/** One sample message for testing rules or flows. */
export interface MessageLine {
  /** Line number, starting at 1. */
  readonly number: number;
  readonly message: TrialMessage;
  /** The expected result; undefined: no expectation. */
  readonly expect: unknown;
  /** Creates an error that includes the line number. */
  readonly wrong: (what: string) => AkasaError;
}

/** Describes the file format in help texts. */
export const messageLinesHelp = `\
A message may also have qos, retain, clientId, userName, properties, at (milliseconds since 1970), and payloadBase64
for bytes. A payload that is not a string is published as JSON. properties are MQTT 5.0 properties, such as
{"contentType":"text/plain","userProperties":{"site":"north"}}.`;

/**
 * Reads sample messages from an NDJSON file.
 * @throws AkasaError `usage` with the line number and the cause
 */
export function* readMessageLines(file: string): Generator<MessageLine> {
  for (const [index, text] of readWholeText(file).split(/\r?\n/u).entries()) {
    if (text.trim() === "") continue;
    const number = index + 1;
    const wrong = (what: string): AkasaError => new AkasaError("usage", `${file}: line ${number}: ${what}`);
    yield { number, wrong, ...lineOf(text, wrong) };
  }
}

function lineOf(text: string, wrong: MessageLine["wrong"]): Pick<MessageLine, "message" | "expect"> {
  let line: unknown;
  try {
    line = parseJson(text);
  } catch {
    throw wrong("is not JSON");
  }
  if (!isObject(line)) throw wrong("expected a JSON object with topic and payload");
  const { topic, payload = "", payloadBase64, qos = 0, retain = false, clientId = "", userName = null } = line;
  const { properties: given, at = Date.UTC(2026, 0, 1), expect } = line;
  if (typeof topic !== "string" || !isTopicName(topic)) throw wrong("topic: expected the name of a topic");
  if (qos !== 0 && qos !== 1 && qos !== 2) throw wrong("qos: expected 0, 1 or 2");
  if (typeof retain !== "boolean") throw wrong("retain: expected true or false");
  if (typeof clientId !== "string") throw wrong("clientId: expected a string");
  if (typeof userName !== "string" && userName !== null) throw wrong("userName: expected a string");
  const properties = given === undefined ? noProperties : propertiesOf(given);
  if (properties === null) {
    throw wrong(
      'properties: expected those of MQTT 5.0, such as {"contentType":"a","userProperties":{"name":"value"}}',
    );
  }
  if (typeof at !== "number") throw wrong("at: expected milliseconds since 1970");
  const bytes = typeof payloadBase64 === "string" ? Buffer.from(payloadBase64, "base64") : Buffer.from(textOf(payload));
  return { message: { topic, payload: bytes, qos, retain, clientId, userName, properties, at }, expect };
}

/** The allowed properties and their types, except for User Properties. */
const propertyTypes: Readonly<Record<string, string>> = {
  contentType: "string",
  responseTopic: "string",
  messageExpiryInterval: "number",
  payloadFormatIndicator: "number",
};

/** Returns null for invalid properties. User Properties can be an object or a list of pairs. */
function propertiesOf(given: unknown): Properties | null {
  if (!isObject(given)) return null;
  const { userProperties = [], ...others } = given;
  for (const [name, value] of Object.entries(others)) {
    if (!Object.hasOwn(propertyTypes, name) || typeof value !== propertyTypes[name]) return null;
  }
  const pairs: unknown = isObject(userProperties) ? Object.entries(userProperties) : userProperties;
  if (!Array.isArray(pairs) || !pairs.every(isStringPair)) return null;
  return pairs.length === 0 ? others : { ...others, userProperties: pairs };
}

function isStringPair(pair: unknown): pair is [string, string] {
  return Array.isArray(pair) && pair.length === 2 && pair.every((text) => typeof text === "string");
}

function textOf(payload: unknown): string {
  return typeof payload === "string" ? payload : JSON.stringify(payload);
}
