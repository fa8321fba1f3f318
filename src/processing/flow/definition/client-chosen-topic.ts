import { Expressions } from "../../rules/mod.ts";
import { namesDefinedBy } from "../steps/flow-names.ts";
import type { FlowDefinition } from "./flow-definition.ts";

/**
 * True if a flow republishes the messages of clients to this broker, and the message decides even the first level of
 * the new topic. Flows publish as the server, so access rules do not apply to that topic.
 */
export function letsClientChooseTopic({ source, connection, target, steps }: FlowDefinition): boolean {
  if (source !== null || connection.system !== "broker") return false;
  const names = namesDefinedBy(steps);
  const { text, variables, prefix } = new Expressions({ names }).compile(String(target["topic"]));
  if (text.trim() !== "topic") return !prefix.includes("/") && variables.length > 0;
  // The client was allowed to publish to the message's own topic, unless a step replaces that topic.
  return names.includes("topic") || steps.some(({ wasm, module }) => wasm !== undefined || module !== undefined);
}
