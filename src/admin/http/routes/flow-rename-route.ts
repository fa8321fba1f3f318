// Validates a request to rename a flow.
import type { FastifyInstance, FastifyReply } from "fastify";
import { Type } from "typebox";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { literalSecretIn, secretAdvice } from "../../../server/broker/mod.ts";
import { newName } from "../definitions/definition-body.ts";
import { checkWritable, type DefinitionFile } from "../definitions/definition-file.ts";
import { flowKind, flowLayer, policyOf } from "../definitions/definition-kinds.ts";
import { FlowRename, type RenameDependencies } from "../definitions/flow-rename.ts";
import { reportUnapplied } from "../files/cluster-changes.ts";
import { Problem } from "../problem.ts";

/** Registers the route that renames a flow. */
export function addFlowRenameRoute(api: FastifyInstance, files: RenameDependencies): void {
  api.post<{ Params: { readonly flow: string }; Body: { readonly to: string } }>(
    "/flows/:flow/rename",
    {
      config: { role: "admin" },
      schema: {
        summary: "Rename a flow, with its queue, dead letters, windows and positions in streams",
        params: Type.Object({ flow: Type.String({ description: "Name of the flow." }) }),
        body: Type.Object({ to: newName }, { additionalProperties: false }),
        response: { 204: Type.Null({ description: "Done. A long queue may still be in the state `moving`." }) },
      },
    },
    async ({ params: { flow }, body: { to } }, reply) => {
      await rename(files, { flow, to }, reply);
      return reply.code(204).send();
    },
  );
}

async function rename(
  files: RenameDependencies,
  { flow, to }: { readonly flow: string; readonly to: string },
  reply: FastifyReply,
): Promise<void> {
  const [{ broker }, kind] = [files, flowKind(files)];
  const [old, target, flows] = [await kind.fileOf(flow), await kind.fileOf(to), await broker.call("flows", null)];
  const status = flows.find(({ name }) => name === flow);
  if (old === null || old.content === null || status === undefined)
    throw new Problem("flow-not-found", `no flow named ${flow}`);
  if (target?.content !== null || flows.some(({ name }) => name === to))
    throw new Problem("name-taken", `a flow or an orphaned queue named ${to} already exists`);
  const problem = status.state === "moving" ? "its queue is being moved" : await obstacleOf(files, flow, old);
  if (problem !== null) throw new Problem("flow-unchanged", `cannot rename ${flow}: ${problem}`);
  checkWritable(old.path);
  const wasPaused = status.isPausedByOperator === true;
  const onUnapplied = (nodes: readonly string[]): void => reportUnapplied(reply, nodes);
  await new FlowRename({ flow, to, text: old.text, wasPaused }, { ...files, onUnapplied }).begin(async () => {
    if (status.state !== "paused" || status.error !== "")
      await broker.call("setFlowPaused", { flow, paused: wasPaused });
  });
}

async function obstacleOf(
  files: RenameDependencies,
  flow: string,
  { document, text }: DefinitionFile,
): Promise<string | null> {
  const { foreignFlowProblem, planFlow, renameProblem } = await flowLayer();
  // The other nodes accept no new flow with a module.
  const refusal = files.broker.clusterFiles ? foreignFlowProblem(Buffer.from(text), null) : null;
  if (refusal !== null) return refusal;
  // The record of the rename would copy the secret to etcd.
  const secret = files.broker.clusterFiles ? literalSecretIn(Buffer.from(text)) : null;
  if (secret !== null) return `${secret} looks like a secret: ${secretAdvice}`;
  // Each node must be able to load this node's file under the new name, and to take over the rename.
  const documents = new Set([document, `settings/files.${document}`]);
  const drift = files.broker.cluster?.drift?.find((each) => documents.has(each.document));
  if (drift !== undefined) {
    const advice = "resolve the drift, or rename the file by hand on each node";
    return `its file or its schema has configuration drift on ${drift.node}; ${advice}`;
  }
  try {
    return renameProblem(planFlow(policyOf(files).directory, flow, text));
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
}
