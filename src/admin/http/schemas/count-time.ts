// A count says when it began, so that the deletion that an operator confirms spares what has arrived since.
import { type TOptional, type TSchema, type TString, Type } from "typebox";
import type { Clock } from "../../../foundation/base/mod.ts";
import { wrongField } from "../problem.ts";
import { timeField, timeText } from "./client-schema.ts";

/** The `at` of a count. */
export const countTimeField: TSchema = timeField("When the request began.");

/** The `before` of a deletion. */
export const beforeField: TOptional<TString> = Type.Optional(
  Type.String({ format: "date-time", description: "Only the messages that had arrived by then: the `at` of a count." }),
);

/** Returns the `at` of a count that begins now. It is rounded up, because stored times are whole milliseconds. */
export function countTime(clock: Clock): string {
  return timeText(Math.ceil(clock.wallTime()) + 1);
}

/**
 * Returns the milliseconds since the Unix epoch of a `before`.
 * @throws Problem for a leap second or an offset without minutes, which pass the `date-time` format
 */
export function parseBefore(text: string | undefined): number | undefined {
  const time = text === undefined ? undefined : Date.parse(text);
  if (Number.isNaN(time)) throw wrongField("query.before", "a time such as 2026-01-31T12:00:00Z");
  return time;
}
