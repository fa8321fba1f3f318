import { stat } from "node:fs/promises";
import { AkasaError, loadTextFile, refreshFiles } from "../../foundation/base/mod.ts";
import type {
  ConnectionDefinition,
  ConnectionStatus,
  DeadLetter,
  FlowChange,
  FlowDefinition,
  FlowDraft,
  FlowReport,
  FlowTrialMessage,
  QueueChange,
  SentMessage,
  SentReport,
  SilentKeys,
  SkipResult,
} from "../../processing/flow/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { PageArgs } from "./pages.ts";
import { checkedTenant, type TenantArgs } from "./tenants.ts";

/** Identifies a flow. */
export interface FlowArgs {
  readonly flow: string;
}

/** Identifies a connection. */
export interface ConnectionArgs {
  readonly connection: string;
}

/** Pauses or resumes a flow. */
export interface SetFlowPausedArgs extends FlowArgs {
  /** A pause lasts until the flow is resumed, its file changes or a standalone broker restarts. */
  readonly action: "pause" | "resume";
}

/** A change to a flow's files. */
export interface ChangeFlowArgs extends FlowArgs {
  readonly change: FlowChange;
}

/** A flow definition to dry-run. */
export interface TryFlowArgs extends FlowArgs {
  /** YAML. */
  readonly text: string;
}

/** A flow's definition file. */
export interface FlowText {
  /** YAML. */
  readonly text: string;
  /** Why the file cannot be returned. Empty on success. */
  readonly problem: string;
  /** The file is too large to return, but is valid and in use. */
  readonly isTooLarge?: true;
}

/** A message for a flow with an HTTP source. */
export interface SendToFlowArgs extends FlowArgs, SentMessage {}

/** Selects the oldest `count` dead letters. */
export interface DeadLettersArgs extends FlowArgs {
  readonly count: number;
}

/** Removes dead letters from a flow. */
export interface RemoveDeadLettersArgs extends DeadLettersArgs {
  /** If true, the dead letters are retried. If false, they are deleted. */
  readonly retry: boolean;
}

/** Removes the dead letters with certain IDs. */
export interface ChosenDeadLettersArgs extends Omit<RemoveDeadLettersArgs, "count"> {
  readonly ids: readonly string[];
}

/** Moves the orphaned queue of `flow`. */
export interface MoveFlowQueueArgs extends FlowArgs {
  /** The running flow that receives the messages. */
  readonly to: string;
  /** Internal: true in a rename, during which both flows have queued the same messages. */
  readonly hasOverlap?: boolean;
}

/** The flows of this shard. */
export function readFlows({ flows }: OperationShard): readonly FlowReport[] {
  return flows?.report() ?? [];
}

/** Merges the flows of several nodes by name, so that the order does not depend on where they run. */
export function joinFlows(parts: readonly (readonly FlowReport[])[]): readonly FlowReport[] {
  const flows = parts.flat();
  if (flows.every(({ node }) => node === undefined)) return flows;
  // The first slot also reports placeholders for the flows of the later slots.
  return [...new Map(flows.map((flow) => [flow.name, flow])).values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** The connections of this shard's flows. */
export function readConnections({ flows }: OperationShard): readonly ConnectionStatus[] {
  return flows?.readConnections() ?? [];
}

/** Returns the error, an empty string on success, or null if this shard has no such connection. */
export async function testConnection(
  { openFlows }: OperationShard,
  { connection }: ConnectionArgs,
): Promise<string | null> {
  await refreshFiles();
  const flows = await openFlows();
  const outcome = (await flows?.testConnection(connection)) ?? null;
  if (outcome === null) return null;
  // A failure without a message must not look like success.
  return outcome.ok ? "" : outcome.error || "the connection test failed";
}

/** Returns null if the flow is not on this shard. */
export async function steerFlow(shard: OperationShard, { flow, action }: SetFlowPausedArgs): Promise<true | null> {
  const { flows, context } = shard;
  if (flows?.control(flow, action) !== true) return null;
  // A crash or a failover directly after the response must not undo the pause.
  await context.dependencies.journal.attempted();
  return true;
}

/** Returns null if this shard has no such flow with a queue. */
export async function skipFlowMessage({ flows }: OperationShard, { flow }: FlowArgs): Promise<SkipResult | null> {
  return (await flows?.get(flow)?.skip()) ?? null;
}

/** Waits for flows that are moving between nodes. Returns false if flows never move. */
export async function awaitFlows({ flows }: OperationShard): Promise<boolean> {
  await flows?.settled();
  return flows?.isShared === true;
}

/** Returns an error message, "" on success, or null if the flow is not on this shard. */
export async function changeFlow({ flows }: OperationShard, { flow, change }: ChangeFlowArgs): Promise<string | null> {
  if (flows !== null) await refreshFiles();
  try {
    return (await flows?.change(flow, change)) === true ? "" : null;
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
}

/** Returns null if the flow is not on this shard. */
export async function tryFlow({ flows }: OperationShard, { flow, text }: TryFlowArgs): Promise<FlowDraft | null> {
  if (flows !== null) await refreshFiles();
  return (await flows?.try(flow, text)) ?? null;
}

/** The size limit for editing in the dashboard. The broker itself loads larger files. */
const textBytesMax = 1024 * 1024;

/** Reads the file on the flow's own shard, because files may differ between nodes. Returns null on other shards. */
export async function flowFile({ flows }: OperationShard, { flow }: FlowArgs): Promise<FlowText | null> {
  const path = flows?.pathOf(flow) ?? null;
  if (path === null) return null;
  await refreshFiles();
  try {
    // `loadTextFile` reports a missing file below.
    const size = await stat(path).then(
      (found) => found.size,
      () => 0,
    );
    if (size > textBytesMax) {
      const problem = `${path} is larger than 1 MiB and cannot be displayed; the flow still uses it`;
      return { text: "", problem, isTooLarge: true };
    }
    return { text: await loadTextFile(path, { bytesMax: textBytesMax }), problem: "" };
  } catch (error) {
    if (error instanceof AkasaError) return { text: "", problem: error.message };
    throw error;
  }
}

/** Returns null if this shard has no such flow with an HTTP source. */
export async function sendToFlow(
  { flows }: OperationShard,
  { flow, payload, contentType }: SendToFlowArgs,
): Promise<SentReport | null> {
  return (await flows?.send(flow, { payload, contentType })) ?? null;
}

/** Returns null if the flow is not on this shard. */
export async function listDeadLetters(
  { flows }: OperationShard,
  { flow: name, count }: DeadLettersArgs,
): Promise<readonly DeadLetter[] | null> {
  return (await flows?.deadLettersOf(name)?.list(count)) ?? null;
}

/** Returns the number of removed dead letters, or null if the flow is not on this shard. */
export async function removeDeadLetters(
  { flows }: OperationShard,
  { flow: name, count, retry }: RemoveDeadLettersArgs,
): Promise<number | null> {
  const removed = retry ? flows?.get(name)?.retryDeadLetters(count) : flows?.deadLettersOf(name)?.delete(count);
  return (await removed) ?? null;
}

/** Like {@link removeDeadLetters}. */
export async function removeChosenDeadLetters(
  { flows }: OperationShard,
  { flow: name, ids, retry }: ChosenDeadLettersArgs,
): Promise<number | null> {
  const removed = retry ? flows?.get(name)?.retryChosenDeadLetters(ids) : flows?.deadLettersOf(name)?.deleteChosen(ids);
  return (await removed) ?? null;
}

/** Returns null if this shard has no such queue. */
export async function moveFlowQueue(
  { flows }: OperationShard,
  { flow, to, hasOverlap = false }: MoveFlowQueueArgs,
): Promise<QueueChange | null> {
  if (flows !== null) await refreshFiles();
  return (await flows?.moveQueue({ from: flow, to, hasOverlap })) ?? null;
}

/** Returns null if this shard has no such queue. */
export async function deleteFlowQueue({ flows }: OperationShard, { flow }: FlowArgs): Promise<QueueChange | null> {
  if (flows !== null) await refreshFiles();
  return (await flows?.deleteQueue(flow)) ?? null;
}

/** A validated flow, and the messages to run it on. */
export interface PreviewFlowArgs extends FlowArgs {
  readonly definition: FlowDefinition;
  readonly messages: readonly FlowTrialMessage[];
}

/** Returns null unless this shard coordinates the flows. */
export async function previewFlow({ openFlows }: OperationShard, args: PreviewFlowArgs): Promise<FlowDraft | null> {
  const flows = await openFlows();
  const tried = (await flows?.preview(args.definition, args.messages)) ?? null;
  return tried === null ? null : { problem: "", tried };
}

/** A validated connection. */
export interface DraftConnectionArgs extends ConnectionArgs {
  readonly definition: ConnectionDefinition;
}

/** Returns the error, an empty string on success, or null unless this shard coordinates the flows. */
export async function testDraftConnection(
  { openFlows }: OperationShard,
  args: DraftConnectionArgs,
): Promise<string | null> {
  const flows = await openFlows();
  const outcome = (await flows?.testDraft(args.definition)) ?? null;
  if (outcome === null) return null;
  return outcome.ok ? "" : outcome.error || "the connection test failed";
}

/** Why the keys of a `silence` step are not known. */
export type SilenceFailure = "noStep" | "busy";

/** Lists the silent keys of a flow. Returns null if this shard does not run the flow. */
export async function listSilentKeys(
  { flows }: OperationShard,
  { flow, after = null, limit = 100 }: FlowArgs & PageArgs,
): Promise<SilentKeys | SilenceFailure | null> {
  const silence = flows?.get(flow)?.silence;
  if (silence === undefined) return null;
  return silence === null ? "noStep" : ((await silence.list(after, limit)) ?? "busy");
}

/** Forgets a key of a flow's `silence` step. Returns false for an unknown key, and null without the flow. */
export async function forgetSilentKey(
  { flows }: OperationShard,
  { flow, key, tenant }: FlowArgs & { readonly key: string } & TenantArgs,
): Promise<boolean | SilenceFailure | null> {
  const silence = flows?.get(flow)?.silence;
  if (silence === undefined) return null;
  return silence === null ? "noStep" : ((await silence.forget(key, checkedTenant(tenant))) ?? "busy");
}
