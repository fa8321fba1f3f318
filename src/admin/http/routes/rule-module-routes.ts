// Stores the module, the model or the data file of a rule in `rules_dir`, before the rule's definition names them.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { parse, resolve } from "node:path";
import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import {
  moduleFileProblem,
  type ModuleOption,
  moduleOptions,
  modulePathOf,
  readYaml,
} from "../../../foundation/config/mod.ts";
import { newName } from "../definitions/definition-body.ts";
import { swapModuleFile } from "../definitions/definition-file.ts";
import { isInRulesDirectory, ruleKind } from "../definitions/definition-kinds.ts";
import type { RuleUploads } from "../definitions/rule-uploads.ts";
import { reportUnapplied } from "../files/cluster-changes.ts";
import { configOf, type ConfiguredFiles } from "../files/configured-files.ts";
import { fileBytesMax, fileIn, fileTypes } from "../files/file-body.ts";
import { Problem } from "../problem.ts";
import { oneOf } from "../schemas/schema-types.ts";

/** Registers the route. The scope must accept file uploads. */
export function addRuleModuleRoutes(
  api: FastifyInstance,
  files: Pick<ConfiguredFiles, "broker" | "control">,
  uploads: RuleUploads,
): void {
  api.put<{ Params: { readonly rule: string; readonly option: ModuleOption }; Body: unknown }>(
    "/rules/:rule/files/:option",
    {
      config: { role: "admin", fileTypes },
      bodyLimit: fileBytesMax,
      schema: {
        summary: "Add a module, a model or a data file for a rule",
        description:
          "Stores the body as `RULE.OPTION` in `rules_dir`. The file is validated and takes effect when the rule is " +
          "created or changed with that option, such as `wasm: guard.wasm`. If the rule already uses the file, and " +
          "the body differs from it, the status is 409. A rejected definition deletes the files uploaded for it.",
        params: Type.Object({ rule: newName, option: oneOf(moduleOptions) }),
        response: { 204: Type.Null({ description: "Stored." }) },
      },
    },
    async ({ params: { rule, option }, body }, reply) => {
      const content = fileIn(body);
      const definition = await ruleKind(files).fileOf(rule);
      if (definition === null || !isInRulesDirectory(configOf(files), definition.path)) {
        throw new Problem("name-taken", `the rule ${rule} is defined under \`hooks\``);
      }
      const path = modulePathOf(definition.path, option);
      // A rule under `hooks` may keep its files in this directory too.
      const isConfigured = configOf(files).hooks.some(({ options, from }) =>
        moduleOptions.some((key) => resolve(from, String(options[key])) === path),
      );
      if ((isConfigured || option in readYaml(definition.text).values) && existsSync(path)) {
        // An update of the definition sends its files again.
        if ((await readFile(path)).equals(content)) return reply.code(204).send();
        await uploads.discard(definition);
        throw new Problem(
          "name-taken",
          `a rule already uses ${parse(path).base}; replace the file with \`akasa rules upload\``,
        );
      }
      const problem = moduleFileProblem(option, content);
      if (problem !== null) {
        await uploads.discard(definition);
        throw new Problem("file-rejected", `the file ${problem}${option === "model" ? "" : " in the binary format"}`);
      }
      reportUnapplied(reply, await swapModuleFile(files.broker, path, content));
      if (!isConfigured) uploads.add(path);
      return reply.code(204).send();
    },
  );
}
