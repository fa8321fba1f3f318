// Decodes one payload for display, with the decoders of flows and rules. Loaded on first use.
import { dirname } from "node:path";
import { errorDetail, stringifyJson } from "../../foundation/base/mod.ts";
import {
  BirthTable,
  Decoder,
  type Format,
  formatsOf,
  plainValue,
  sparkplugTopicOf,
  ValueLimit,
} from "../../processing/rules/mod.ts";
import type { OperationShard } from "./operation.ts";

/** A message to decode. */
export interface EncodedMessage {
  readonly topic: string;
  readonly payload: Uint8Array;
  readonly contentType?: string;
  /** The preceding Sparkplug birth, which defines the aliases. */
  readonly birth?: { readonly topic: string; readonly payload: Uint8Array };
  /** The configured limit on values. Null or absent: the default. */
  readonly valuesMax?: number | null;
}

/** Arguments of the `decodePayload` operation. */
export interface DecodeArgs extends EncodedMessage {
  /** Names of formats, in the order in which they apply. Empty: detect the format. */
  readonly formats: readonly string[];
}

/** A payload as JSON text, or the reason why it could not be decoded. `format` lists the formats, with commas. */
export type DecodedPayload =
  | { readonly ok: true; readonly format: string; readonly json: string }
  | { readonly ok: false; readonly format: string; readonly error: string };

/** Size limit of a payload, also after decompression. Decoding blocks the shard's clients. */
const bytesMax = 128 * 1024;

/** Returns null if no format was given and none was detected. */
export function decodePayload({ formats, ...message }: DecodeArgs): DecodedPayload | null {
  // Only names are accepted here, so a caller cannot make the broker read a `.proto` file.
  if (formats.length > 0) return attempt(formats.map(String), message, ".");
  const declared = declaredFormatOf(message);
  if (declared !== null) return attempt([declared], message, ".");
  const isCompressed = message.payload[0] === 0x1f && message.payload[1] === 0x8b;
  const candidates = isCompressed ? ["json", "cbor", "msgpack", "text"] : ["cbor", "msgpack"];
  let last: DecodedPayload | null = null;
  for (const format of candidates) {
    last = attempt(isCompressed ? ["gzip", format] : [format], message, ".");
    // Many short byte sequences are a valid number or string by chance.
    if (last.ok && (isCompressed || /^[[{][^\]}]/.test(last.json))) return last;
  }
  return isCompressed ? last : null;
}

/** Decodes like the first `decode` step of a flow. Returns null if this shard does not run the flow. */
export function decodeLikeFlow(
  { flows }: OperationShard,
  { flow, ...message }: EncodedMessage & { readonly flow: string },
): DecodedPayload | null {
  const [steps, path] = [flows?.get(flow)?.definition.steps, flows?.pathOf(flow) ?? null];
  if (steps === undefined || path === null) return null;
  const decode = steps.find((step) => step.decode !== undefined)?.decode;
  if (decode === undefined) return { ok: false, format: "", error: `the flow ${flow} has no decode step` };
  return attempt(decode, message, dirname(path));
}

function declaredFormatOf({ topic, contentType = "" }: EncodedMessage): Format | null {
  if (sparkplugTopicOf(topic) !== null) return "sparkplug";
  if (/cbor/i.test(contentType)) return "cbor";
  return /msgpack|messagepack/i.test(contentType) ? "msgpack" : null;
}

function attempt(
  decode: unknown,
  { topic, payload, birth, valuesMax }: EncodedMessage,
  directory: string,
): DecodedPayload {
  let format = "";
  try {
    const formats = formatsOf(decode);
    format = formats.map((one) => (typeof one === "string" ? one : "protobuf")).join(",");
    const decoder = new Decoder(formats, { directory, bytesMax, limit: new ValueLimit(valuesMax ?? undefined) });
    const context = { births: new BirthTable(), at: 0, isRetry: false };
    if (birth !== undefined && formats.includes("sparkplug")) {
      decoder.decode(birth.payload, { ...context, topic: birth.topic, number: 1 });
    }
    const { value } = decoder.decode(payload, { ...context, topic, number: 2 });
    return { ok: true, format, json: stringifyJson(plainValue(value)) };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return { ok: false, format, error: errorDetail(error) };
  }
}
