// Replaces the model and the definition of a flow together, for a model that needs another window or other constants.
// Two files cannot be replaced atomically, so the new definition first uses a staged copy of the model. After each
// write, the definition and the model that it names belong together.
import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import type { FastifyInstance, FastifyReply } from "fastify";
import { type Static, Type } from "typebox";
import { AkasaError, decodeText, randomToken } from "../../../foundation/base/mod.ts";
import { isMapping, moduleFileProblem, patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import type { FlowDefinition } from "../../../processing/flow/mod.ts";
import type { FlowChange } from "../../../server/broker/mod.ts";
import { definitionBytesMax, swapModuleFile } from "../definitions/definition-file.ts";
import { flowLayer, policyOf } from "../definitions/definition-kinds.ts";
import { withForcedModel } from "../definitions/forced-model.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { fileBytesMax, fileIn, fileTypes } from "../files/file-body.ts";
import { Problem } from "../problem.ts";

const Query = Type.Object(
  { definitionBytes: Type.Integer({ minimum: 1, maximum: definitionBytesMax, description: "Size of the YAML." }) },
  { additionalProperties: false },
);

/** Registers the route. @param change replaces one file of a flow, or throws a Problem */
export function addFlowModelRoute(
  api: FastifyInstance,
  dependencies: Pick<ConfiguredFiles, "broker" | "control">,
  change: (flow: string, wanted: FlowChange, reply: FastifyReply) => Promise<void>,
): void {
  const { broker } = dependencies;
  api.put<{ Params: { readonly flow: string }; Querystring: Static<typeof Query>; Body: unknown }>(
    "/flows/:flow/model",
    {
      config: { role: "admin", fileTypes },
      bodyLimit: definitionBytesMax + fileBytesMax,
      schema: {
        summary: "Replace a flow's model and definition together",
        description:
          "The body is the flow's YAML with one model step, directly followed by the ONNX file. " +
          "After a crash, the flow has either both old files or both new files.",
        params: Type.Object({ flow: Type.String({ description: "Name of the flow." }) }),
        querystring: Query,
        response: { 204: Type.Null({ description: "Done." }) },
      },
    },
    async ({ params: { flow }, query: { definitionBytes }, body }, reply) => {
      const files = fileIn(body);
      const [yaml, content] = [files.slice(0, definitionBytes), files.subarray(definitionBytes)];
      const status = (await broker.call("flows", null)).find(({ name }) => name === flow);
      if (status === undefined) throw new Problem("flow-not-found", `no flow named ${flow}`);
      const { directory } = policyOf(dependencies);
      const draft = await draftOf(directory, flow, yaml);
      const [step, other] = draft.steps.flatMap((each, index) => (each.model === undefined ? [] : [index]));
      const path = resolve(directory, draft.steps[step ?? 0]?.model ?? "");
      if (step === undefined || other !== undefined) throw new Problem("flow-unchanged", "expected one model step");
      // A cluster replicates a file with another name only while a flow uses it.
      if (broker.clusterFiles && path !== resolve(directory, `${flow}.model`))
        throw new Problem("flow-unchanged", `in a cluster, expected a step with \`model: ${flow}.model\``);
      const { flowDocumentsIn, isStagedModel, stagedModelOf } = await flowLayer();
      const name = stagedModelOf(flow, randomToken());
      const [staged, text] = [{ noun: "flow", path: resolve(directory, name) } as const, decodeText(yaml)];
      const { values } = readYaml(text);
      const steps = [values["steps"]].flat().filter(isMapping);
      const interim = patchYaml(text, { ...values, steps: steps.with(step, { ...steps[step], model: name }) });
      const problem = moduleFileProblem("model", content);
      if (problem !== null) throw new Problem("flow-unchanged", `the model ${problem}`);
      try {
        await swapModuleFile(broker, staged, content);
        await change(flow, { step: null, action: "replace", content: Buffer.from(interim) }, reply);
        await withForcedModel(broker, content, async () => {
          await swapModuleFile(broker, { noun: "flow", path }, content);
          await change(flow, { step: null, draft, action: "replace", content: yaml }, reply);
        });
      } finally {
        const used = new Set(flowDocumentsIn(directory).map((file) => file.path));
        // An interrupted update may have left a copy too.
        const copies = readdirSync(directory).filter((file) => isStagedModel(flow, file));
        for (const copy of copies.map((file) => resolve(directory, file)))
          if (!used.has(copy)) await swapModuleFile(broker, { noun: "flow", path: copy }, null);
      }
      return reply.code(204).send();
    },
  );
}

async function draftOf(directory: string, flow: string, yaml: Uint8Array): Promise<FlowDefinition> {
  try {
    return (await flowLayer()).planFlow(directory, flow, decodeText(yaml));
  } catch (error) {
    throw error instanceof AkasaError ? new Problem("flow-unchanged", error.message) : error;
  }
}
