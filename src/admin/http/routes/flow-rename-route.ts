// Renames a flow. Neither version writes until the new flow has the old flow's queue, so no message is written twice.
import type { FastifyInstance, FastifyReply } from "fastify";
import { Type } from "typebox";
import { AkasaError, pause, systemClock } from "../../../foundation/base/mod.ts";
import { patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { newName } from "../definitions/definition-body.ts";
import { type DefinitionFile, swapFile } from "../definitions/definition-file.ts";
import { flowKind, flowLayer, policyOf } from "../definitions/definition-kinds.ts";
import { reportUnapplied } from "../files/cluster-changes.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { Problem } from "../problem.ts";

/** A flow finishes its writes, by default within about a minute, and in a cluster it may also change nodes. */
const waiting = { attempts: 750, milliseconds: 100 } as const;

/** Registers the route that renames a flow. */
export function addFlowRenameRoute(api: FastifyInstance, files: ConfiguredFiles): void {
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
  files: ConfiguredFiles,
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
  const wasPaused = status.isPausedByOperator === true;
  const held = patchYaml(old.text, { ...readYaml(old.text).values, paused: true });
  const created = { ...target, content: Buffer.from(held) };
  const swap = async (file: DefinitionFile, text: string | null): Promise<void> => {
    const unapplied = await swapFile(broker, file, text);
    if (unapplied === null) throw new Problem("changed", `another request has changed ${flow} or ${to}`);
    reportUnapplied(reply, unapplied);
  };
  const undo = `delete the file and the queue of ${to}, and run \`akasa flows resume ${flow}\``;
  const finish = `run \`akasa flows move ${flow} ${to}\`, and remove \`paused\` from its file`;
  await broker.call("setFlowPaused", { flow, paused: true });
  try {
    await swap(target, held);
    // The new flow must queue messages before the old flow stops doing so.
    const isOpen = await until(broker, async () => (await stateOf(broker, to)) === "paused");
    if (isStopping(broker)) throw interrupted(undo);
    if (!isOpen) throw new Problem("flow-unchanged", `${to} did not start; nothing was changed`);
    await swap(old, null);
  } catch (error) {
    // A rollback needs the broker, and half of it would leave an orphaned queue.
    if (isStopping(broker)) throw error;
    if ((await swapFile(broker, created, null).catch(() => null)) !== null)
      await until(broker, async () => (await broker.call("deleteFlowQueue", { flow: to }))?.ok !== false);
    if (status.state !== "paused" || status.error !== "")
      await broker.call("setFlowPaused", { flow, paused: wasPaused });
    throw error;
  }
  if (wasPaused) await broker.call("setFlowPaused", { flow: to, paused: true });
  const move = { flow, to, hasOverlap: true };
  const isMoved = await until(broker, async () => (await broker.call("moveFlowQueue", move))?.ok !== false);
  if (isStopping(broker)) throw interrupted(finish);
  if (!isMoved) throw new Problem("flow-queue-unchanged", `${to} is paused without the queue of ${flow}; ${finish}`);
  await swap(created, old.text);
  await until(broker, async () => (await stateOf(broker, to)) !== undefined);
}

function isStopping({ state }: Broker): boolean {
  return state !== "running";
}

function interrupted(remedy: string): Problem {
  return new Problem(
    "not-running",
    `the broker stopped during the rename, so the flow is paused; after the start, ${remedy}`,
  );
}

async function obstacleOf(files: ConfiguredFiles, flow: string, { text }: DefinitionFile): Promise<string | null> {
  const { foreignFlowProblem, planFlow, renameProblem } = await flowLayer();
  // The other nodes accept no new flow with a module.
  const refusal = files.broker.clusterFiles ? foreignFlowProblem(Buffer.from(text), null) : null;
  if (refusal !== null) return refusal;
  try {
    return renameProblem(planFlow(policyOf(files).directory, flow, text));
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
}

async function stateOf(broker: Broker, flow: string): Promise<string | undefined> {
  return (await broker.call("flows", null)).find(({ name }) => name === flow)?.state;
}

/** Gives up when the broker stops. A stopped broker's results are empty, so check its state before you trust them. */
async function until(broker: Broker, isDone: () => Promise<boolean>): Promise<boolean> {
  for (let attempt = 0; attempt < waiting.attempts && !isStopping(broker); attempt++) {
    if (await isDone()) return true;
    await pause(systemClock, waiting.milliseconds);
  }
  return false;
}
