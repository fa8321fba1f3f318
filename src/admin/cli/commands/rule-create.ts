// `akasa rules create` and `akasa rules update`: upload the files that a rule names, and then save its definition.
import { statSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";

import { AkasaError, nameInProxiedPath } from "../../../foundation/base/mod.ts";
import {
  modelFileProblem,
  moduleOptions,
  patchYaml,
  readYaml,
  savedModelProblem,
} from "../../../foundation/config/mod.ts";
import { type ApiOptions, callApi, readBody } from "../api-connection.ts";
import { readWholeText } from "../read-text-file.ts";
import { addOptionFlags, type OptionFlags, optionsOf, repeated } from "./rule-flags.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { safeText } from "../safe-text.ts";

/** The flags of `akasa rules create`. */
export interface RuleFlags extends ApiOptions, OptionFlags {
  readonly model?: string;
  readonly filter?: readonly string[];
  readonly data?: string;
  readonly thread?: true;
}

/** Adds the {@link RuleFlags}. */
export function addRuleFlags(create: Command): void {
  create
    .description("Create a rule from a YAML file, a .wasm file or a model. An existing rule is never replaced.")
    .option("--filter <filter>", "a topic filter that the rule applies to; repeatable", repeated)
    .option("--data <file>", "a file that the module loads")
    .option("--thread", "run the module in its own thread")
    .option("--model <file>", "an ONNX model; expressions read its result as output, or as outputs.NAME");
  addOptionFlags(create);
}

/**
 * Uploads the local files that a rule names, and returns the definition with their names on the broker.
 * @param given a YAML file, a module or a model. Undefined if the flags define the rule
 * @param current the rule's present options. The files that it already uses are not replaced.
 */
export async function uploadRuleFiles(
  name: string,
  given: string | undefined,
  flags: RuleFlags,
  current: object = {},
): Promise<string> {
  const { filter, data, thread } = flags;
  const options = optionsOf(flags);
  if (given === undefined && flags.model === undefined && Object.keys(options).length === 0) {
    throw new AkasaError("usage", "expected a YAML file, a .wasm file or --model");
  }
  const file = given ?? "";
  const binary = binaryOptionOf(file);
  const text = binary === null && given !== undefined ? readWholeText(file) : "";
  const { values: written, problems } = readYaml(text);
  // The broker reports the error with its line.
  if (problems.length > 0) return text;
  const values: Record<string, unknown> = {
    ...(binary === null ? written : { ...current, [binary]: resolve(file) }),
    ...(filter === undefined ? {} : { filter }),
    ...(flags.model === undefined ? {} : { model: resolve(flags.model) }),
    ...options,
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
    const path = resolve(dirname(file), local);
    const isModel = option === "model" || (option === "shadow" && "model" in values);
    bodies.set(option, isModel ? readModelBody(relative(".", path)) : readBody(path));
  }
  for (const [option, body] of bodies) {
    await callApi(flags, `/rules/${nameInProxiedPath(name)}/files/${option}`, { method: "PUT", file: body });
  }
  return isDeepStrictEqual(values, written) ? text : patchYaml(text, values);
}

/** The option that names a file with this extension; null for a YAML file. */
export function binaryOptionOf(file: string): "wasm" | "model" | null {
  if (file.endsWith(".wasm")) return "wasm";
  return /\.(?:onnx|ort|model|tflite|keras|h5|pb|pth?|pkl|joblib)$/i.test(file) ? "model" : null;
}

/** Checks the format here, so that a conversion command has the local path. */
export function readModelBody(file: string): ReturnType<typeof readBody> {
  const body = statSync(file, { throwIfNoEntry: false })?.isDirectory() === true ? null : readBody(file);
  const problem = body === null ? savedModelProblem(file) : modelFileProblem(body.content, file);
  if (body !== null && problem === null) return body;
  throw new AkasaError("file_malformed", `${file} ${problem}`);
}

/** Prints what the model of a new rule expects, because the shape of a payload's list cannot be checked yet. */
export async function printModel(name: string, text: string, options: ApiOptions): Promise<void> {
  if (options.json === true || !("model" in readYaml(text).values)) return;
  const { items } = (await (await callApi(options, "/rules")).json()) as { items: ApiSchemas["Rule"][] };
  const model = items.find((rule) => rule.name === name)?.model;
  if (model) process.stdout.write(`${safeText(model.signature)} (${model.isBatched ? "batched" : "unbatched"})\n`);
}
