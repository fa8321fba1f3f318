// Creates, reads, changes and deletes flows, connections and rules. The three kinds have the same routes.
import type { FastifyInstance, FastifyReply } from "fastify";
import { Type } from "typebox";
import { AkasaError } from "../../../foundation/base/mod.ts";
import {
  bodyLimit,
  bodySchema,
  type DefinitionBody,
  newName,
  textOf,
  valuesSchema,
} from "../definitions/definition-body.ts";
import { type DefinitionFile, swapFile, tagOf } from "../definitions/definition-file.ts";
import {
  connectionKind,
  type DefinitionKind,
  fieldProblemsIn,
  flowKind,
  flowLayer,
  ruleKind,
} from "../definitions/definition-kinds.ts";
import { ruleSchema } from "../definitions/rule-schema.ts";
import { ModuleUploads } from "../definitions/module-uploads.ts";
import { reportUnapplied } from "../files/cluster-changes.ts";
import { configOf, type ConfiguredFiles, missingSetting } from "../files/configured-files.ts";
import { takeFiles } from "../files/file-body.ts";
import { Problem } from "../problem.ts";
import type { RenameDependencies } from "../definitions/flow-rename.ts";
import { addFlowRenameRoute } from "./flow-rename-route.ts";
import { addModuleFileRoute } from "./module-file-routes.ts";

const Definition = Type.Object(
  {
    text: Type.Optional(Type.String({ description: "The file, as YAML. Absent for a connection." })),
    values: valuesSchema("The file's contents; empty if it is not valid YAML. Secrets are replaced with `********`."),
    tag: Type.String({ description: "Identifies this version." }),
  },
  { $id: "Definition" },
);

const DefinitionSchemas = Type.Object(
  {
    flow: valuesSchema("The JSON Schema of a flow."),
    stepKinds: Type.Record(Type.String(), Type.Array(Type.String()), { description: "The options of each step." }),
    sinks: valuesSchema("The JSON Schema of a flow's `to`, by connection type. `broker`: no connection."),
    connections: valuesSchema("The JSON Schema of each connection type."),
    rule: valuesSchema("The JSON Schema of a rule."),
    flowsProblem: Type.String({ description: "The setting that creating flows and connections needs; empty if none." }),
    rulesProblem: Type.String({ description: "The setting that creating rules needs; empty if none." }),
  },
  { $id: "DefinitionSchemas" },
);

const tagField = Type.Optional(
  Type.String({ description: "The version to replace. If the file has changed since, the status is 412." }),
);

const confirmField = Type.Optional(Type.Boolean({ description: "Take over the orphaned queue that has this name." }));

type Named = { Params: Readonly<Record<string, string>> };

/** Registers the routes that manage flows, connections and rules. */
export function addDefinitionRoutes(api: FastifyInstance, files: ConfiguredFiles & RenameDependencies): void {
  api.addSchema(Definition);
  api.addSchema(DefinitionSchemas);
  api.get(
    "/definitions/schemas",
    {
      config: { role: "admin" },
      schema: {
        summary: "Get the schemas of flows, connections and rules",
        response: { 200: Type.Ref("DefinitionSchemas") },
      },
    },
    async () => {
      const config = configOf(files);
      return {
        ...(await flowLayer()).flowSchemas(),
        rule: ruleSchema,
        flowsProblem: config.flows_dir === null ? missingSetting(files, "flows_dir", "flows") : "",
        rulesProblem: config.rules_dir === null ? missingSetting(files, "rules_dir", "rules") : "",
      };
    },
  );
  const [flows, rules] = [
    new ModuleUploads(files.broker, flowKind(files)),
    new ModuleUploads(files.broker, ruleKind(files)),
  ];
  const kindOf = (uploads: ModuleUploads): DefinitionKind => ({
    ...uploads.kind,
    afterRejection: (file) => uploads.discard(file),
  });
  for (const kind of [kindOf(flows), connectionKind(files), kindOf(rules)]) addKindRoutes(api, files, kind);
  void api.register(async (scope) => {
    takeFiles(scope);
    for (const uploads of [flows, rules]) addModuleFileRoute(scope, uploads);
  });
  addFlowRenameRoute(api, files);
}

function addKindRoutes(api: FastifyInstance, { broker }: ConfiguredFiles, kind: DefinitionKind): void {
  const { noun } = kind;
  const path = `/${noun}s/:${noun}/definition`;
  const config = { role: "admin" } as const;
  const params = Type.Object({ [noun]: Type.String({ description: `Name of the ${noun}.` }) });
  const modified = (name: string): Problem => new Problem("changed", `${name} has changed since it was read`);
  const shown = async (file: DefinitionFile): Promise<{ readonly tag: string }> => {
    const content = await kind.show(file);
    // A hash of the whole file would let a caller test guesses of a password.
    return { ...content, tag: tagOf(content.text ?? JSON.stringify(content.values)) };
  };
  const existing = async (name: string, tag?: string): Promise<DefinitionFile> => {
    const file = await kind.fileOf(name);
    if (file === null || file.content === null) throw new Problem(`${noun}-not-found`, `no ${noun} named ${name}`);
    if (tag !== undefined && tag !== (await shown(file)).tag) throw modified(name);
    return file;
  };
  /** Returns null after a conflict. */
  const save = async (name: string, file: DefinitionFile, body: DefinitionBody, reply: FastifyReply) => {
    try {
      const text = await kind.plan(name, textOf(body, file.text), file);
      const unapplied = await swapFile(broker, file, text);
      reportUnapplied(reply, unapplied ?? []);
      return unapplied === null ? null : await shown({ ...file, text });
    } catch (error) {
      await kind.afterRejection?.(file);
      if (!(error instanceof AkasaError) || error.code !== "config_invalid") throw error;
      throw new Problem("file-rejected", error.message, { errors: fieldProblemsIn(error.message) });
    }
  };
  api.post<{ Body: DefinitionBody & { readonly name: string; readonly confirm?: boolean } }>(
    `/${noun}s`,
    {
      config,
      bodyLimit,
      schema: {
        summary: `Create a ${noun}`,
        description: `An existing ${noun} is never replaced: the status is then 409.`,
        body: bodySchema({ name: newName, ...(kind.checkTakeover && { confirm: confirmField }) }),
        response: { 201: Type.Ref("Definition") },
      },
    },
    async ({ body }, reply) => {
      const file = await kind.fileOf(body.name);
      if (file?.content === null && body.confirm !== true) await kind.checkTakeover?.(body.name);
      const saved = file?.content === null ? await save(body.name, file, body, reply) : null;
      if (saved !== null) return reply.code(201).send(saved);
      // A concurrent request that has created the definition keeps the files that it names.
      if (file !== null) await kind.afterRejection?.(file);
      const detail =
        file === null && process.platform === "win32"
          ? `Windows reserves the name ${body.name}, or cannot tell it from an existing name that differs in case`
          : `a ${noun} named ${body.name} already exists`;
      throw new Problem("name-taken", detail, { errors: [{ field: "body.name", expected: detail }] });
    },
  );
  // The route for a flow predates these routes, and reads the file on the node that runs the flow.
  if (noun !== "flow") {
    const schema = { summary: `Get a ${noun}'s definition`, params, response: { 200: Type.Ref("Definition") } };
    api.get<Named>(path, { config, schema }, async ({ params: { [noun]: name = "" } }) => shown(await existing(name)));
  }
  api.put<Named & { Body: DefinitionBody & { readonly tag?: string } }>(
    path,
    {
      config,
      bodyLimit,
      schema: {
        summary: `Change a ${noun}`,
        params,
        body: bodySchema({ tag: tagField }),
        response: { 200: Type.Ref("Definition") },
      },
    },
    async ({ params: { [noun]: name = "" }, body }, reply) => {
      const saved = await save(name, await existing(name, body.tag), body, reply);
      if (saved === null) throw modified(name);
      return saved;
    },
  );
  api.delete<Named>(
    path,
    { config, schema: { summary: `Delete a ${noun}`, params, response: { 204: Type.Null({ description: "Done." }) } } },
    async ({ params: { [noun]: name = "" } }, reply) => {
      const file = await existing(name);
      await kind.checkRemoval(name, file);
      const unapplied = await swapFile(broker, file, null);
      if (unapplied === null) throw modified(name);
      await kind.afterRemoval?.(file);
      reportUnapplied(reply, unapplied);
      return reply.code(204).send();
    },
  );
}
