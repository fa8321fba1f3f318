import { isUtf8 } from "node:buffer";
import { type TProperties, Type } from "typebox";
import type { ResultOf } from "../../../server/operations/mod.ts";
import { oneOf, orNull, tenantField } from "./schema-types.ts";

type Report = ResultOf<"retained">["items"][number];

/** The API representation of a retained or queued message. */
export interface ShownMessage extends Omit<Report, "payload" | "properties"> {
  readonly payload: string | null;
  readonly encoding: "text" | "base64" | null;
  readonly contentType: string | null;
  readonly userProperties: string[][];
}

/** The fields of {@link ShownMessage}, without `tenant`. */
export const messageFields: TProperties = {
  topic: Type.String(),
  qos: Type.Integer(),
  payloadBytes: Type.Integer(),
  payload: orNull(Type.String(), { description: "Null unless payloads were requested." }),
  encoding: orNull(oneOf(["text", "base64"]), {
    description: "Encoding of the payload: base64 if it is not valid UTF-8.",
  }),
  contentType: orNull(Type.String()),
  userProperties: Type.Array(Type.Array(Type.String()), { description: "Name-value pairs." }),
  expiresInSeconds: orNull(Type.Integer(), { description: "Null if the message does not expire." }),
  publisherId: Type.String({ description: "Client ID of the publisher. Empty if the broker published the message." }),
};

/** The schema of {@link ShownMessage}, for `api.addSchema`. */
export const waitingMessage: object = Type.Object(
  {
    ...messageFields,
    state: Type.Optional(Type.String({ description: "For queued messages: waiting, or sent (not yet acknowledged)." })),
    tenant: tenantField,
  },
  { $id: "WaitingMessage" },
);

/** Converts a message to its API representation. */
export function shownMessage({ payload, properties, ...report }: Report): ShownMessage {
  const encoding = payload === null ? null : isUtf8(payload) ? "text" : "base64";
  return {
    ...report,
    payload: payload === null ? null : Buffer.from(payload).toString(encoding === "text" ? "utf8" : "base64"),
    encoding,
    contentType: properties.contentType ?? null,
    userProperties: (properties.userProperties ?? []).map((pair) => [...pair]),
  };
}

/**
 * Converts the beginning of a payload to text, or to base64 if it is not UTF-8.
 * @param payloadBytes the size of the whole payload
 */
export function shownPayload(bytes: Buffer, payloadBytes: number): { payload: string; encoding: "text" | "base64" } {
  // The payload may be truncated in the middle of a character.
  const cuts = payloadBytes > bytes.length ? [0, 1, 2, 3] : [0];
  const cut = cuts.find((more) => isUtf8(bytes.subarray(0, bytes.length - more)));
  if (cut === undefined) return { payload: bytes.toString("base64"), encoding: "base64" };
  return { payload: bytes.toString("utf8", 0, bytes.length - cut), encoding: "text" };
}
