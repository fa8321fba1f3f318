// `akasa rules create` and `akasa rules update`: upload the files that a rule names, and then save its definition.
import { dirname, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";

import { nameInProxiedPath } from "../../../foundation/base/mod.ts";
import { moduleOptions, patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import { type ApiOptions, callApi, readBody } from "../api-connection.ts";
import { readWholeText } from "../read-text-file.ts";

/** The flags of `akasa rules create`. */
export interface RuleFlags extends ApiOptions {
  readonly filter?: readonly string[];
  readonly data?: string;
  readonly thread?: true;
}

/** Adds the {@link RuleFlags}. */
export function addRuleFlags(create: Command): void {
  create
    .description("Create a rule from a YAML file or a .wasm file. An existing rule is never replaced.")
    .option(
      "--filter <filter>",
      "a topic filter that the rule applies to; repeatable",
      (filter: string, earlier: string[] | undefined) => [...(earlier ?? []), filter],
    )
    .option("--data <file>", "a file that the module loads, such as a model")
    .option("--thread", "run the module in its own thread");
}

/**
 * Uploads the local files that a rule names, and returns the definition with their names on the broker.
 * @param current the rule's present options. The files that it already uses are not replaced.
 */
export async function uploadRuleFiles(
  name: string,
  file: string,
  flags: RuleFlags,
  current: object = {},
): Promise<string> {
  const { filter, data, thread } = flags;
  const isModule = file.endsWith(".wasm");
  const text = isModule ? "" : readWholeText(file);
  const { values: written, problems } = readYaml(text);
  // The broker reports the error with its line.
  if (problems.length > 0) return text;
  const values: Record<string, unknown> = {
    ...(isModule ? { ...current, wasm: resolve(file) } : written),
    ...(filter === undefined ? {} : { filter }),
    ...(data === undefined ? {} : { data: resolve(data) }),
    ...(thread === undefined ? {} : { thread }),
  };
  // All files are read first, so that a missing file leaves no upload behind.
  const bodies = new Map<string, ReturnType<typeof readBody>>();
  for (const option of moduleOptions) {
    const local = values[option];
    if (typeof local !== "string") continue;
    values[option] = `${name}.${option}`;
    if (option in current && local === values[option]) continue;
    bodies.set(option, readBody(resolve(dirname(file), local)));
  }
  for (const [option, body] of bodies) {
    await callApi(flags, `/rules/${nameInProxiedPath(name)}/files/${option}`, { method: "PUT", file: body });
  }
  return isDeepStrictEqual(values, written) ? text : patchYaml(text, values);
}
