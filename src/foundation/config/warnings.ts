import { keyAt, type KeySchema, sentence } from "./key-schema.ts";
import { dotted } from "./problem.ts";
import { keyPaths, valueAt } from "./validate.ts";

/** A key that was set and does nothing, or whose value breaks a widely used client. */
export interface ConfigWarning {
  /** The dotted key, such as `hook.enable_publish`. */
  readonly key: string;
  /** Line in the file, undefined if it was not set there. */
  readonly line: number | undefined;
  /** The problem, and what to use instead. */
  readonly message: string;
}

/** Returns a warning for each ignored key that has a non-default value. */
export function warningsAbout(
  schema: KeySchema,
  given: unknown,
  lineOf: (path: readonly string[]) => number | undefined,
): ConfigWarning[] {
  const warnings: ConfigWarning[] = [];
  for (const path of keyPaths(schema)) {
    const value = valueAt(given, path);
    const key = value === undefined ? undefined : keyAt(schema, path);
    if (key?.noEffect === undefined) continue;
    if (JSON.stringify(value) === JSON.stringify(key.default)) continue;
    warnings.push({ key: dotted(path), line: lineOf(path), message: `no effect: ${sentence(key.noEffect)}` });
  }
  return warnings;
}
