// Replaces the model and the definition of a flow together, for a model that needs another window or other constants.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import type { FastifyInstance, FastifyReply } from "fastify";
import { type Static, Type } from "typebox";
import { AkasaError, decodeText } from "../../../foundation/base/mod.ts";
import type { FlowDefinition } from "../../../processing/flow/mod.ts";
import type { FlowChange } from "../../../server/broker/mod.ts";
import { definitionBytesMax } from "../definitions/definition-file.ts";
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
          "The flow queues its messages during the change.",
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
      if (step === undefined || other !== undefined || !existsSync(path))
        throw new Problem("flow-unchanged", "expected one model step, which names the flow's current model file");
      const before = await readFile(path);
      // The old steps must not use the new model.
      let mustResume = status.state !== "paused";
      if (mustResume) await broker.call("setFlowPaused", { flow, paused: true });
      try {
        await withForcedModel(broker, content, async () => {
          await change(flow, { step, draft, action: "replace", content }, reply);
          try {
            await change(flow, { step: null, action: "replace", content: yaml }, reply);
          } catch (error) {
            const undo = { step: null, action: "replace", content: before } as const;
            await withForcedModel(broker, before, () => change(flow, undo, reply));
            throw error;
          }
        });
        if (draft.paused) mustResume = false;
      } finally {
        if (mustResume) await broker.call("setFlowPaused", { flow, paused: false });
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
