import { isUtf8 } from "node:buffer";
import { formatSize } from "../../../foundation/base/mod.ts";
import { safeText } from "../safe-text.ts";

const textCharactersMax = 1000;
const hexBytesMax = 16;

/** A payload in an API response. */
export interface ApiPayload {
  readonly payload: string;
  readonly encoding?: string | null | undefined;
  /** The size of the whole payload, if the broker may have truncated it. */
  readonly payloadBytes?: number | undefined;
}

/** Formats a payload as one line for a terminal. Binary data is marked, and truncation is stated. */
export function payloadText({ payload, encoding, payloadBytes }: ApiPayload): string {
  const bytes = Buffer.from(payload, encoding === "base64" ? "base64" : "utf8");
  const size = payloadBytes ?? bytes.length;
  if (!isUtf8(bytes) || bytes.includes(0)) {
    const hex = Array.from(bytes.subarray(0, hexBytesMax), (byte) => byte.toString(16).padStart(2, "0")).join(" ");
    return `[binary, ${formatSize(size)}] ${hex}${size > hexBytesMax ? " ..." : ""}`;
  }
  const text = bytes.toString();
  const shown = safeText(text.slice(0, textCharactersMax).toWellFormed());
  return text.length > textCharactersMax || bytes.length < size
    ? `${shown}... [truncated, ${formatSize(size)}]`
    : shown;
}
