import type { Hooks, ModelLoading, RuleOptions } from "../../mqtt/hooks/mod.ts";

/**
 * Validates, transforms, drops or refuses published messages with CEL expressions. A condition that cannot be
 * evaluated, because the payload is not JSON or lacks a key, counts as false.
 * @param from base directory for module paths; default: the working directory
 * @throws TypeError if an expression is invalid, with the column and a hint
 */
export function rule(options: RuleOptions, from: string = "."): Promise<Hooks> {
  return openRule(options, from, "wait");
}

/** {@link rule} for the configuration. */
export async function openRule(options: RuleOptions, from: string, models: ModelLoading): Promise<Hooks> {
  // Loaded lazily, so that a broker without rules does not load the expression engine.
  const { RuleHooks } = await import("../rules/mod.ts");
  return RuleHooks.open(options, from, models);
}
