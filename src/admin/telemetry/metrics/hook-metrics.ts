import { hookPointNames } from "../../../mqtt/hooks/mod.ts";
import { counter, gauge, type ReadMetric } from "./metric.ts";

const errors: ReadMetric = {
  type: "counter",
  name: "akasa_hook_errors_total",
  unit: "errors",
  help: "Hooks that threw, rejected or returned an invalid value.",
  labels: { point: hookPointNames },
  read: ({ hooks }) => hookPointNames.map((point) => ({ labels: { point }, value: hooks.errors[point] })),
};

const ruleResults = ["passed", "changed", "dropped", "refused", "failed", "skipped"] as const;

const rules: ReadMetric = {
  type: "counter",
  name: "akasa_rule_messages_total",
  unit: "messages",
  help: "Messages matched by a rule (akasa:rule), by result. A failed message is also counted under its final result.",
  labels: { rule: [], result: ruleResults },
  read: ({ hooks }) =>
    Object.entries(hooks.rules).flatMap(([rule, counts]) =>
      ruleResults.map((result) => ({ labels: { rule, result }, value: counts[result] })),
    ),
};

const shadowResults = { equal: "shadowEqual", different: "shadowDifferent", failed: "shadowFailed" } as const;

const shadows: ReadMetric = {
  type: "counter",
  name: "akasa_rule_shadow_messages_total",
  unit: "messages",
  help: "Messages processed by a rule's shadow module, by how the result compares with the active module's result.",
  labels: { rule: [], result: Object.keys(shadowResults) },
  read: ({ hooks }) =>
    Object.entries(hooks.rules).flatMap(([rule, counts]) =>
      Object.entries(shadowResults).map(([result, name]) => ({ labels: { rule, result }, value: counts[name] })),
    ),
};

/** Hook and rule metrics. */
export const hookMetrics: readonly ReadMetric[] = [
  errors,
  rules,
  shadows,
  counter("akasa_hook_timeouts_total", "packets", "Packets whose hooks timed out.", (r) => r.hooks.timeouts),
  counter(
    "akasa_hook_packets_refused_total",
    "packets",
    "Packets refused because too many were waiting for hooks.",
    (r) => r.hooks.refused,
  ),
  counter(
    "akasa_hook_actions_refused_total",
    "actions",
    "Actions of hooks and the embedding application that were refused because too many were pending.",
    (r) => r.hooks.actionsRefused,
  ),
  counter("akasa_hook_reloads_total", "reloads", "Reloads that replaced the hooks.", (r) => r.hooks.reloads),
  gauge("akasa_hook_packets_waiting", "packets", "Packets that are waiting for hooks.", (r) => r.hooks.parked),
];
