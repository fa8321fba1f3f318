// Decides which flows must run on the same node, and which flows cannot leave the first slot.
import { Expressions } from "../../rules/mod.ts";
import { namesDefinedBy } from "../steps/flow-names.ts";
import { bridgeOf } from "../bridge/mqtt-settings.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { SecretSources } from "../../../foundation/outbound/mod.ts";
import { ownersOf } from "../host/bridge-owners.ts";
import { topicFilterOf } from "../definition/stream-address.ts";
import { deadLetterClientIdsOf } from "../host/dead-letters.ts";
import { stateClientIdsOf } from "../host/stored-windows.ts";
import { pauseClientIdOf } from "../host/stored-pauses.ts";

/** Flows that run on the same node. */
export type FlowGroup = readonly FlowDefinition[];

/**
 * Groups the flows that share a bridge, which has one connection, and the flows that can publish to each other in a
 * cycle, whose deadlock only one shard can detect.
 */
export function groupFlows(flows: readonly FlowDefinition[], sources: SecretSources): readonly FlowGroup[] {
  const groups = new Map(flows.map((flow) => [flow, [flow]]));
  const join = (one: FlowDefinition, other: FlowDefinition): void => {
    const joined = [...new Set([...(groups.get(one) ?? []), ...(groups.get(other) ?? [])])];
    for (const flow of joined) groups.set(flow, joined);
  };
  const bridges = flows.flatMap((flow) => bridgeOf(flow) ?? []);
  const owners = ownersOf(bridges, sources);
  for (const [owner, users] of Map.groupBy(flows, (flow) => owners.get(bridgeOf(flow)?.name ?? ""))) {
    if (owner !== undefined) for (const flow of users) join(users[0] ?? flow, flow);
  }
  const reached = reachedFlows(flows);
  for (const [flow, others] of reached)
    for (const other of others) if (reached.get(other)?.has(flow)) join(flow, other);
  return [...new Set(groups.values())];
}

/** For each flow that republishes local messages: the flows of that kind which its output can reach. */
function reachedFlows(flows: readonly FlowDefinition[]): ReadonlyMap<FlowDefinition, ReadonlySet<FlowDefinition>> {
  const local = flows.filter(({ source, connection }) => source === null && connection.system === "broker");
  const next = new Map(
    local.map((flow) => {
      const outputs = outputPrefixes(flow);
      const mayMatch = (input: string): boolean =>
        outputs.some((out) => out.startsWith(input) || input.startsWith(out));
      return [flow, local.filter(({ from }) => from.map(prefixOf).some(mayMatch))];
    }),
  );
  return new Map(
    local.map((flow) => {
      const reached = new Set(next.get(flow));
      for (const other of reached) for (const further of next.get(other) ?? []) reached.add(further);
      return [flow, reached];
    }),
  );
}

/** Every topic that the flow publishes starts with one of the returned strings. */
function outputPrefixes({ from, target, steps }: FlowDefinition): readonly string[] {
  const names = namesDefinedBy(steps);
  const { text, prefix } = new Expressions({ names }).compile(String(target["topic"]));
  if (text.trim() !== "topic") return [prefix];
  const isReplaced = names.includes("topic") || steps.some(({ wasm, module }) => (wasm ?? module) !== undefined);
  return isReplaced ? [""] : [...from, ...from.map(topicFilterOf)].map(prefixOf);
}

/** The part of a filter before its first wildcard. `a/#` also matches `a`. */
function prefixOf(filter: string): string {
  return filter.replace(/(?:\+|\/?#).*/s, "");
}

/** True for a flow that writes files, which would otherwise be scattered over the disks of several nodes. */
export function writesFiles({ connection }: FlowDefinition): boolean {
  return connection.system === "file";
}

/** The client identifiers of all in-process sessions that a flow may have. */
export function sessionsOfFlow(flow: FlowDefinition): readonly string[] {
  const { name, source } = flow;
  const queues = [`$flow/${name}`, ...deadLetterClientIdsOf(name), ...stateClientIdsOf(name)];
  const ownRecord = source?.connection?.system === "mqtt" ? `${source.connection.name}/${name}` : undefined;
  const record = bridgeOf(flow)?.name ?? ownRecord;
  return [...queues, ...(record === undefined ? [] : [`$bridge/${record}`]), pauseClientIdOf(name)];
}
