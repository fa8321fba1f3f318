// Turns the recorded messages of a topic into a file.
import { csvLine } from "../../../src/foundation/base/text/csv-line.ts";
import type { Message } from "./message-content.ts";
import { bytesOf, textOf } from "./payload.ts";

/** A message in an export. */
interface Row {
  readonly time: string;
  readonly topic: string;
  readonly payload: string;
  readonly encoding: "text" | "base64";
  readonly payloadBytes: number;
  readonly truncated: boolean;
  /** JSON text, if a decoder has read the payload. */
  readonly decoded: string | null;
  readonly qos: number;
  readonly retain: boolean;
  readonly publisherId: string;
  /** Messages between the previous row and this row that were not recorded. */
  readonly missedBefore: number | "unknown";
}

const columns = [
  "time",
  "topic",
  "payload",
  "encoding",
  "payloadBytes",
  "truncated",
  "decoded",
  "qos",
  "retain",
  "publisherId",
  "missedBefore",
] as const satisfies readonly (keyof Row)[];

function rowOf(topic: string, message: Message): Row {
  const { time, payloadBytes, truncated, qos, retain, publisherId, gapBefore } = message;
  const text = textOf(message);
  return {
    time,
    topic,
    payload: text ?? btoa(Array.from(bytesOf(message), (byte) => String.fromCharCode(byte)).join("")),
    encoding: text === null ? "base64" : "text",
    payloadBytes,
    truncated,
    decoded: message.decoded?.json ?? null,
    qos,
    retain,
    publisherId,
    missedBefore: gapBefore === undefined ? 0 : gapBefore.kind === "skipped" ? gapBefore.count : "unknown",
  };
}

/** One line per message. The byte order mark makes spreadsheets read UTF-8, and no cell is evaluated as a formula. */
export function historyCsv(topic: string, messages: readonly Message[]): string {
  const lines = messages.map((message) => {
    const row = rowOf(topic, message);
    return csvLine(columns.map((name) => (name === "payload" || name === "decoded" ? cellOf(row[name]) : row[name])));
  });
  return `\ufeff${csvLine(columns)}${lines.join("")}`;
}

/** A negative number begins like a formula, but must stay a number. */
function cellOf(text: string | null): unknown {
  return text !== null && /^-\d+(\.\d+)?$/.test(text) && Number.isFinite(Number(text)) && text.length < 17
    ? Number(text)
    : text;
}

/** A list with the exact text of each payload, and with the MQTT 5 properties. */
export function historyJson(topic: string, messages: readonly Message[]): string {
  const rows = messages.map((message) => JSON.stringify({ ...rowOf(topic, message), properties: message.properties }));
  return `[\n${rows.join(",\n")}\n]\n`;
}

/** A file name that is valid on every system. */
export function fileNameOf(topic: string, extension: string): string {
  const name = topic.replace(/[^\p{L}\p{N}_-]+/gu, "_").replace(/^_+|_+$/g, "");
  return `${Array.from(name).slice(-60).join("") || "topic"}.${extension}`;
}
