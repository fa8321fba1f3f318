// Determines how the `topic` and `wasm` options of a rule affect the target topic of a message.
import { noProperties } from "../../../foundation/protocol/mod.ts";
import { MessageNames } from "../expressions/message-names.ts";
import type { TopicPrediction, TopicPublisher } from "../../../mqtt/hooks/mod.ts";
import type { CompiledRule } from "./compile-rule.ts";

/** Variables that the broker sets. A client influences all others. */
const brokerVariables: ReadonlySet<string> = new Set(["at", "id", "tenant"]);

/** Variables that are known without a message. */
const predictableVariables: ReadonlySet<string> = new Set(["topic", "levels", "clientId", "userName", "tenant"]);

/** Describes how a client influences the topic that the rule sets; empty if it cannot. */
export function clientControlOf({ guest, model, topic, name }: CompiledRule): readonly string[] {
  if (guest !== null && model === null) return [`the WebAssembly module of rule "${name}" can set any topic`];
  const variables = topic?.variables.filter((variable) => !brokerVariables.has(variable)) ?? [];
  return variables.length === 0 ? [] : [`rule "${name}" builds the topic from ${variables.join(", ")}`];
}

/**
 * The topic that the rule sets for a message that matches its filters.
 * @throws Error an expression cannot be evaluated
 */
export function predictRuleTopic(rule: CompiledRule, topic: string, client: TopicPublisher): TopicPrediction {
  if (rule.guest !== null && rule.model === null) return { kind: "unknown" };
  if (rule.topic === null) return { kind: "known", topic };
  const variables = [...rule.topic.variables, ...(rule.where?.variables ?? [])];
  if (!variables.every((variable) => predictableVariables.has(variable))) return { kind: "unknown" };
  const unused = {
    payload: Buffer.alloc(0),
    payloadBytes: 0,
    qos: 0,
    retain: false,
    properties: noProperties,
  } as const;
  const names = new MessageNames(
    { ...unused, topic, tenant: client.tenant, publisherId: client.id },
    { at: 0, userName: client.userName },
  );
  if (rule.where !== null && rule.where.evaluate(names) !== true) return { kind: "known", topic };
  const target = rule.topic.evaluate(names);
  return typeof target === "string" ? { kind: "known", topic: target } : { kind: "unknown" };
}
