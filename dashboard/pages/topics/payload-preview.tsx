import { bytes } from "../../ui/format.ts";
import "./payload-preview.css";
import { type ApiPayload, bytesOf, hexOf, imageTypeOf, textOf } from "./payload.ts";
import { texts } from "./texts.ts";

const charactersMax = 200;

/** A payload in one line. Binary data is marked, and a shortened text ends with its size. */
export function PayloadPreview({ message }: { message: ApiPayload }) {
  const labels = texts();
  const { payload, payloadBytes = 0 } = message;
  if (payloadBytes === 0) return <span class="payload-preview quiet">{labels.empty}</span>;
  if (typeof payload !== "string") return <span class="payload-preview quiet">{bytes(payloadBytes)}</span>;
  const start = { ...message, payload: payload.slice(0, charactersMax) };
  const [text, image] = [textOf(start), imageTypeOf(message)];
  if (text !== null && image === null) {
    const isWhole = bytesOf(start).length >= payloadBytes;
    return <span class="payload-preview">{isWhole ? text : `${text}… (${bytes(payloadBytes)})`}</span>;
  }
  return (
    <span class="payload-preview quiet">
      <span class="payload-kind">
        {image === null ? labels.binary : labels.imageOf(image.toUpperCase())} · {bytes(payloadBytes)}
      </span>
      {image === null && ` ${hexOf(bytesOf(start).subarray(0, 12))}${payloadBytes > 12 ? " …" : ""}`}
    </span>
  );
}
