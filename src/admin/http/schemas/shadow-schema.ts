import { type TSchema, Type } from "typebox";
import { orNull } from "./schema-types.ts";

const count = (description: string): ReturnType<typeof Type.Integer> => Type.Integer({ description });

const fields = {
  equal: count("Messages for which both modules returned the same result."),
  different: Type.Integer(),
  failed: Type.Integer(),
  skipped: count("Messages skipped because the shadow module was busy or disabled after failures."),
  microseconds: orNull(Type.Number(), {
    description: "Average time per message. Null if the module has processed no messages.",
  }),
  differences: Type.Optional(
    Type.Array(
      Type.Object({ topic: Type.String(), payload: Type.String(), live: Type.String(), shadow: Type.String() }),
      { description: "Recent messages with the output of both modules. Requires the operator role." },
    ),
  ),
};

/** Returns the schema of a comparison between a shadow module and the active module, extended by `others`. */
export function shadowSchema(others: Readonly<Record<string, TSchema>> = {}): TSchema {
  return Type.Object({ ...others, ...fields });
}

/** Removes the differences, which contain payloads, unless the caller may read payloads. */
export function withoutDifferences<Reading extends { readonly differences: unknown }>(
  reading: Reading,
  mayRead: boolean,
): Reading | Omit<Reading, "differences"> {
  if (mayRead) return reading;
  const { differences: _, ...others } = reading;
  return others;
}
