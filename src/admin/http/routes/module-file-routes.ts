// Stores the module, the model or the data file of a rule or flow, before its definition names them.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { parse } from "node:path";
import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import { memoryAvailable } from "../../../foundation/base/mod.ts";
import { moduleFileProblem, type ModuleOption, modulePathOf } from "../../../foundation/config/mod.ts";
import { newName } from "../definitions/definition-body.ts";
import type { ModuleUploads } from "../definitions/module-uploads.ts";
import { reportUnapplied } from "../files/cluster-changes.ts";
import { fileBytesMax, fileIn, fileTypes } from "../files/file-body.ts";
import { Problem } from "../problem.ts";
import { oneOf } from "../schemas/schema-types.ts";

/** With less, many models get the broker killed. Rules and local files may try, because small models fit. */
const modelFlowBytesMin = 400_000_000;

/** Registers the route. The scope must accept file uploads. */
export function addModuleFileRoute(api: FastifyInstance, uploads: ModuleUploads): void {
  const { kind } = uploads;
  const { noun } = kind;
  api.put<{ Params: Readonly<Record<typeof noun, string>> & { readonly option: ModuleOption }; Body: unknown }>(
    `/${noun}s/:${noun}/files/:option`,
    {
      config: { role: "admin", fileTypes },
      bodyLimit: fileBytesMax,
      schema: {
        summary: noun === "rule" ? "Add a module, a model or a data file for a rule" : "Add a model for a flow",
        description:
          `Stores the body as \`NAME.OPTION\` in \`${noun}s_dir\`. The file is validated and takes effect when the ${noun} is ` +
          `created or changed with that option, such as \`model: worn.model\`. If a ${noun} already uses the file, and ` +
          "the body differs from it, the status is 409. A rejected definition deletes the files uploaded for it.",
        params: Type.Object({ [noun]: newName, option: oneOf(kind.options) }),
        response: { 204: Type.Null({ description: "Stored." }) },
      },
    },
    async ({ params: { [noun]: name, option }, body }, reply) => {
      const content = fileIn(body);
      if (noun === "flow" && memoryAvailable() < modelFlowBytesMin) {
        throw new Problem("file-rejected", "the broker has too little memory for a model; raise its limit to 512 MiB");
      }
      const definition = await kind.fileOf(name);
      if (definition === null || !kind.ownsFiles(definition)) {
        throw new Problem("name-taken", `the ${noun} ${name} is defined under \`hooks\``);
      }
      const path = modulePathOf(definition.path, option);
      if (existsSync(path) && (await kind.isInUse(definition, option))) {
        // An update of the definition sends its files again.
        if ((await readFile(path)).equals(content)) return reply.code(204).send();
        await uploads.discard(definition);
        throw new Problem(
          "name-taken",
          `a ${noun} already uses ${parse(path).base}; replace the file with \`akasa ${noun}s upload\``,
        );
      }
      const problem = moduleFileProblem(option, content);
      if (problem !== null) {
        await uploads.discard(definition);
        throw new Problem("file-rejected", `the file ${problem}${option === "model" ? "" : " in the binary format"}`);
      }
      reportUnapplied(reply, await uploads.add(path, content));
      return reply.code(204).send();
    },
  );
}
