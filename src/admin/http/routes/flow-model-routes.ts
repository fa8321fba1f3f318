// Replaces the model and the definition of a flow together, for a model that needs another window or other constants.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import type { FastifyInstance, FastifyReply } from "fastify";
import { type Static, Type } from "typebox";
import { AkasaError } from "../../../foundation/base/mod.ts";
import type { FlowDefinition } from "../../../processing/flow/mod.ts";
import type { FlowChange } from "../../../server/broker/mod.ts";
import { flowLayer, policyOf } from "../definitions/definition-kinds.ts";
import { withForcedModel } from "../definitions/forced-model.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { fileBytesMax } from "../files/file-body.ts";
import { Problem } from "../problem.ts";

const Body = Type.Object(
  {
    text: Type.String({ description: "The definition in YAML, with one model step." }),
    model: Type.String({ description: "The ONNX file, in base64." }),
  },
  { additionalProperties: false },
);

/** Registers the route. @param change replaces one file of a flow, or throws a Problem */
export function addFlowModelRoute(
  api: FastifyInstance,
  dependencies: Pick<ConfiguredFiles, "broker" | "control">,
  change: (flow: string, wanted: FlowChange, reply: FastifyReply) => Promise<void>,
): void {
  const { broker } = dependencies;
  api.put<{ Params: { readonly flow: string }; Body: Static<typeof Body> }>(
    "/flows/:flow/model",
    {
      config: { role: "admin" },
      bodyLimit: 1.5 * fileBytesMax,
      schema: {
        summary: "Replace a flow's model and definition together",
        description: "The model must fit the new definition. The flow queues its messages during the change.",
        params: Type.Object({ flow: Type.String({ description: "Name of the flow." }) }),
        body: Body,
        response: { 204: Type.Null({ description: "Done." }) },
      },
    },
    async ({ params: { flow }, body: { text, model } }, reply) => {
      const status = (await broker.call("flows", null)).find(({ name }) => name === flow);
      if (status === undefined) throw new Problem("flow-not-found", `no flow named ${flow}`);
      const { directory } = policyOf(dependencies);
      const draft = await draftOf(directory, flow, text);
      const [step, other] = draft.steps.flatMap((each, index) => (each.model === undefined ? [] : [index]));
      const path = resolve(directory, draft.steps[step ?? 0]?.model ?? "");
      if (step === undefined || other !== undefined || !existsSync(path))
        throw new Problem("flow-unchanged", "expected one model step, which names the flow's current model file");
      const [before, content] = [await readFile(path), new Uint8Array(Buffer.from(model, "base64"))];
      // The old steps must not use the new model.
      let mustResume = status.state !== "paused";
      if (mustResume) await broker.call("setFlowPaused", { flow, paused: true });
      try {
        await withForcedModel(broker, content, async () => {
          await change(flow, { step, draft, action: "replace", content }, reply);
          try {
            await change(flow, { step: null, action: "replace", content: new TextEncoder().encode(text) }, reply);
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

async function draftOf(directory: string, flow: string, text: string): Promise<FlowDefinition> {
  try {
    return (await flowLayer()).planFlow(directory, flow, text);
  } catch (error) {
    throw error instanceof AkasaError ? new Problem("flow-unchanged", error.message) : error;
  }
}
