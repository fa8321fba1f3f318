/** Decoders for formats that are text. All of them ignore a BOM and trailing NULs. */
import { isUtf8 } from "node:buffer";

import { parseJson } from "../../../foundation/base/mod.ts";
import { undecodable } from "./decoded-value.ts";
import { repairedJson, withoutTrailingNuls } from "./lenient-json.ts";
import type { ValueLimit } from "./value-limit.ts";

export function decodeText(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw undecodable("the data is not UTF-8");
  return withoutTrailingNuls(bytes.toString().replace(/^\ufeff/, ""));
}

export function decodeJson(bytes: Buffer, limit: ValueLimit): unknown {
  const text = decodeText(bytes);
  limit.admitJson(text);
  try {
    return parseJson(text);
  } catch {
    return parseJson(repairedJson(text));
  }
}

/** Also accepts `+5`, `007`, `.5` and `5.`, which JSON does not. Undefined if the text is not a number. */
function numberIn(text: string): unknown {
  if (/^[+-]?(?:nan|inf(?:inity)?)$/i.test(text)) return null;
  const match = /^(?:\+|(-))?(?=\.?\d)(\d*)(?:\.(\d*))?(e[+-]?\d+)?$/i.exec(text);
  if (match === null) return undefined;
  const [, sign = "", whole = "", decimals = "", exponent = ""] = match;
  return parseJson(`${sign}${whole.replace(/^0+/, "") || "0"}${decimals === "" ? "" : "."}${decimals}${exponent}`);
}

function booleanIn(text: string): boolean | undefined {
  if (/^(?:on|true|1)$/i.test(text)) return true;
  return /^(?:off|false|0)$/i.test(text) ? false : undefined;
}

export function decodeNumber(bytes: Buffer): unknown {
  const value = numberIn(decodeText(bytes).trim());
  if (value === undefined) throw undecodable("the data is not a number");
  return value;
}

export function decodeBoolean(bytes: Buffer): boolean {
  const value = booleanIn(decodeText(bytes).trim());
  if (value === undefined) throw undecodable("the data is not ON, OFF, true, false, 1 or 0");
  return value;
}

/** A number, a boolean or otherwise the trimmed text. */
export function decodePlain(bytes: Buffer): unknown {
  const text = decodeText(bytes).trim();
  const number = numberIn(text);
  return number === undefined ? (booleanIn(text) ?? text) : number;
}

/** Accepts both alphabets, line breaks and missing padding. `Buffer.from` alone would skip invalid characters. */
export function decodeBase64(bytes: Buffer): Buffer {
  const text = decodeText(bytes).replaceAll(/\s+/g, "");
  const digits = text.replace(/={1,2}$/, "");
  if (/[^\w+/-]/.test(digits) || digits.length % 4 === 1) throw undecodable("the data is not base64");
  return Buffer.from(digits, "base64");
}

export function decodeHex(bytes: Buffer): Buffer {
  const digits = decodeText(bytes).replaceAll(/\s+/g, "").replace(/^0x/i, "");
  if (/[^\da-f]/i.test(digits) || digits.length % 2 === 1) throw undecodable("the data is not hexadecimal");
  return Buffer.from(digits, "hex");
}
