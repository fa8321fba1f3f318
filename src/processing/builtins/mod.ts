/** The built-in hooks (`akasa:NAME`), and the loader that turns configured hook modules into hooks. */
export {
  auditLog,
  type AuditLogOptions,
  autoSubscribe,
  type AutoSubscribeOptions,
  type AutoSubscription,
  delayedPublish,
  type DelayedPublishOptions,
  payloadSchema,
  type PayloadSchemaOptions,
  presence,
  type PresenceOptions,
  type RewriteRule,
  rule,
  type RuleExpression,
  type RuleFailure,
  ruleOptionNames,
  type RuleOptions,
  sparkplug,
  topicRewrite,
  type TopicRewriteOptions,
  type TopicSchema,
} from "./builtin-hooks.ts";
export { type HookReference, loadErrorText, loadHookModules } from "./hook-loader.ts";
export { RuleTrial, type Trial, type TrialStep } from "./rule-trial.ts";
