/** The built-in hooks, available as `akasa:NAME` in the configuration. Each is small enough to copy and adapt. */
import type { Hooks, ModelLoading } from "../../mqtt/hooks/mod.ts";
import { auditLog } from "./audit-log.ts";
import { autoSubscribe } from "./auto-subscribe.ts";
import { delayedPublish } from "./delayed-publish.ts";
import { payloadSchema } from "./payload-schema.ts";
import { presence } from "./presence.ts";
import { openRule } from "./rule.ts";
import { topicRewrite } from "./topic-rewrite.ts";

export { auditLog, type AuditLogOptions } from "./audit-log.ts";
export { autoSubscribe, type AutoSubscribeOptions, type AutoSubscription } from "./auto-subscribe.ts";
export { delayedPublish, type DelayedPublishOptions } from "./delayed-publish.ts";
export { payloadSchema, type PayloadSchemaOptions, type TopicSchema } from "./payload-schema.ts";
export { presence, type PresenceOptions } from "./presence.ts";
export { OptionError } from "../../mqtt/hooks/mod.ts";
export { rule } from "./rule.ts";
export { type RuleExpression, type RuleFailure, ruleOptionNames, type RuleOptions } from "../../mqtt/hooks/mod.ts";
export { type RewriteRule, topicRewrite, type TopicRewriteOptions } from "./topic-rewrite.ts";

/** Retains Sparkplug birth certificates under `$sparkplug/certificates/`. It has no options. */
export async function sparkplug(options: Readonly<Record<string, unknown>> = {}): Promise<Hooks> {
  // Loaded on demand, because every file adds to the start time.
  return (await import("./sparkplug.ts")).sparkplug(options);
}

/** Creates hooks from configured options. Paths are relative to `from`. Throws a TypeError for invalid options. */
export type HookFactory = (
  options: Readonly<Record<string, unknown>>,
  from: string,
  models: ModelLoading,
) => Hooks | Promise<Hooks>;

/** The built-in hooks by the name after `akasa:`. Each factory validates its own options. */
export const builtInHooks: ReadonlyMap<string, HookFactory> = new Map<string, HookFactory>(
  Object.entries({
    "audit-log": auditLog,
    "auto-subscribe": autoSubscribe,
    "delayed-publish": delayedPublish,
    "payload-schema": payloadSchema,
    presence,
    rule: openRule,
    sparkplug,
    "topic-rewrite": topicRewrite,
  }) as [string, HookFactory][],
);
