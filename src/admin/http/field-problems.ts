import type { FastifySchemaValidationError } from "fastify";
import type { FieldProblem } from "./problem.ts";

/**
 * Converts schema validation errors to one problem per invalid field.
 * @param part the part of the request: `body`, `query` or `path`
 */
export function fieldProblems(errors: readonly FastifySchemaValidationError[], part: string): FieldProblem[] {
  const found = new Map<string, { readonly messages: string[]; readonly values: string[] }>();
  for (const { keyword, instancePath, params, message = "another value" } of errors) {
    const field = `${part}${pathOf(instancePath)}${keyOf(keyword, params)}`;
    const { messages, values } = found.get(field) ?? { messages: [], values: [] };
    found.set(field, { messages, values });
    if (keyword === "enum") values.push(...(params["allowedValues"] as unknown[]).map(String));
    else if (keyword === "const") values.push(String(params["allowedValue"]));
    else if (keyword === "additionalProperties") messages.push("no such key");
    else if (keyword === "required") messages.push("a value: it is missing");
    // Each alternative of an `anyOf` has its own error.
    else if (keyword !== "anyOf") messages.push(message);
  }
  return Array.from(found, ([field, { messages, values }]) => {
    const choice = values.length === 0 ? [] : [`one of ${[...new Set(values)].join(", ")}`];
    return { field, expected: [...choice, ...new Set(messages)].join(", or ") };
  }).filter(({ expected }) => expected !== "");
}

/** Converts a JSON pointer to a field path: `/1/topic` becomes `[1].topic`. */
function pathOf(pointer: string): string {
  return pointer
    .split("/")
    .slice(1)
    .map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"))
    .map((name) => (/^\d+$/.test(name) ? `[${name}]` : `.${name}`))
    .join("");
}

/** Returns the missing or unknown key, which the error's instance path does not include. */
function keyOf(keyword: string, params: Readonly<Record<string, unknown>>): string {
  const key = keyword === "required" ? params["missingProperty"] : params["additionalProperty"];
  return keyword === "required" || keyword === "additionalProperties" ? `.${String(key)}` : "";
}
