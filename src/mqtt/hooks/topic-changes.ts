// Describes how `beforePublish` hooks change topics, without running them: for warnings and for `akasa explain`.
import type { Client } from "./hook-client.ts";
import type { HookModule } from "./hook-point.ts";
import type { Hooks } from "./hooks.ts";

/** The topic under which a message is published. */
export type TopicPrediction =
  | { readonly kind: "known"; readonly topic: string }
  /** The target of a delayed message is always checked against the access rules. */
  | { readonly kind: "delayed"; readonly topic: string }
  /** The topic depends on the content of the message, or on code. */
  | { readonly kind: "unknown" };

/** The parts of a client that a predictable topic may depend on. */
export type TopicPublisher = Pick<Client, "id" | "userName" | "tenant">;

/** Describes the topic changes that a built-in hook can make. */
export interface TopicChanges {
  /** The settings through which a client influences an unchecked target topic, each described for the log. */
  clientControlled(): readonly string[];
  /** Has no side effects. May throw where the hook itself would fail. */
  predict(topic: string, client: TopicPublisher): TopicPrediction;
}

/** The key of a hook's {@link TopicChanges}. A symbol, because every named property of hooks must be a hook point. */
export const topicChanges: unique symbol = Symbol("topicChanges");

/** Hooks that describe their topic changes. */
export interface DescribedHooks extends Hooks {
  readonly [topicChanges]: TopicChanges;
}

/** For hooks that never change a topic. */
export const noTopicChanges: TopicChanges = {
  clientControlled: () => [],
  predict: (topic) => ({ kind: "known", topic }),
};

const unknownChanges: TopicChanges = {
  clientControlled: () => ["a beforePublish hook can set any topic"],
  predict: () => ({ kind: "unknown" }),
};

/** A rule is an instance of a class, so it can have a named accessor. */
function isRule(hooks: Hooks): hooks is Hooks & { readonly topicChanges: TopicChanges } {
  return "topicChanges" in hooks;
}

function changesOf(hooks: Hooks): TopicChanges {
  if (isRule(hooks)) return hooks.topicChanges;
  if (topicChanges in hooks) return (hooks as DescribedHooks)[topicChanges];
  return hooks.beforePublish === undefined ? noTopicChanges : unknownChanges;
}

/** The settings of a module through which a client can influence the topic after the access rules were checked. */
export function clientControlledTopics({ hooks }: HookModule): readonly string[] {
  return changesOf(hooks).clientControlled();
}

/** The topic of a client's message after the `beforePublish` hooks of these modules, if no hook refuses it. */
export function predictTopic(modules: readonly HookModule[], topic: string, client: TopicPublisher): TopicPrediction {
  let prediction: TopicPrediction = { kind: "known", topic };
  try {
    for (const { hooks } of modules) {
      if (prediction.kind === "known") prediction = changesOf(hooks).predict(prediction.topic, client);
    }
  } catch {
    // The hook would fail too, and its error handling decides what happens to the message.
    return { kind: "unknown" };
  }
  return prediction;
}
