import type { KeySchema } from "../../../foundation/config/mod.ts";
import { flowSchema } from "./flow-keys.ts";
import { connectionSchema, sinkTypes, targetSchema } from "../sinks/mod.ts";

/** All key names of flow and connection files. Nested keys are listed both with and without their section prefix. */
export function flowKeyNames(): string[] {
  return [flowSchema, connectionSchema(), ...sinkTypes().map(targetSchema)].flatMap((schema) => namesIn(schema, ""));
}

function namesIn({ properties = {}, items }: KeySchema, prefix: string): string[] {
  if (items !== undefined && "description" in items) return namesIn(items, prefix);
  return Object.entries(properties).flatMap(([name, key]) => [
    name,
    `${prefix}${name}`,
    ...namesIn(key, `${prefix}${name}.`),
  ]);
}
