// The request body that carries a flow, connection or rule.
import { type TObject, type TOptional, type TSchema, Type } from "typebox";
import { withLineFeeds } from "../../../foundation/base/mod.ts";
import { patchYaml } from "../../../foundation/config/mod.ts";
import { wrongField } from "../problem.ts";
import { definitionBytesMax } from "./definition-file.ts";
import type { Values } from "./definition-kinds.ts";

/** A definition as YAML, as values, or as both. */
export interface DefinitionBody {
  readonly text?: string;
  readonly values?: Values;
}

/** JSON escapes each line break and quotation mark as two bytes, and a body can have both forms. */
export const bodyLimit: number = 4 * definitionBytesMax;

/** The names that the API gives to new files. */
export const newName: TSchema = Type.String({
  pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$",
  description: "Up to 64 letters, digits, dots, hyphens and underscores.",
});

/** The schema of a file's contents as JSON. */
export function valuesSchema(description: string): TSchema {
  return Type.Object({}, { additionalProperties: true, description });
}

/** The schema of a {@link DefinitionBody} with further fields. */
export function bodySchema(fields: Readonly<Record<string, TSchema | TOptional>>): TObject {
  return Type.Object(
    {
      ...fields,
      text: Type.Optional(Type.String({ description: "The file, as YAML." })),
      values: Type.Optional(
        valuesSchema("All contents of the file, as JSON. The comments of `text` or of the current file are kept."),
      ),
    },
    { additionalProperties: false },
  );
}

/** The YAML that a body stands for. @throws Problem if the body has no definition */
export function textOf({ text, values }: DefinitionBody, current: string): string {
  const given = text?.replace(/^\uFEFF/, "");
  if (values !== undefined) {
    if (depthOf(values, 0) > depthMax) throw wrongField("body.values", `at most ${depthMax} levels of nesting`);
    return patchYaml(given ?? current, values);
  }
  if (given === undefined) throw wrongField("body.text", "YAML, or JSON in body.values");
  return given.includes("\r\n") ? given : withLineFeeds(given);
}

const depthMax = 32;

function depthOf(value: unknown, depth: number): number {
  if (typeof value !== "object" || value === null || depth > depthMax) return depth;
  return Object.values(value).reduce((deepest: number, inner) => Math.max(deepest, depthOf(inner, depth + 1)), depth);
}
