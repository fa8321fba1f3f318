// Validates, starts, reloads and stops hook modules, including the state transfer on reload.
import { AkasaError, errorDetail, guardCallback } from "../../foundation/base/mod.ts";
import { type Generation, type HookModule, hookPointNames, lifecycleNames } from "./hook-point.ts";
import type { HookRunner } from "./hook-runner.ts";
import { isRuleHooks } from "./hook-statistics.ts";
import type { Hooks } from "./hooks.ts";

const known: ReadonlySet<string> = new Set(["name", ...hookPointNames, ...lifecycleNames]);

/**
 * Validates a hooks object.
 * @throws TypeError if the value is not an object, or has a property that is not a hook
 */
export function checkHooks(value: unknown): Hooks {
  if (typeof value !== "object" || value === null) {
    throw new TypeError(
      "exports no hooks: expected `export const hooks = defineHooks({ ... })`, or a function that returns them",
    );
  }
  for (const [name, hook] of Object.entries(value)) {
    if (!known.has(name)) throw new TypeError(`${name} is not a hook point`);
    if (typeof hook !== (name === "name" ? "string" : "function")) throw new TypeError(`${name} is not a function`);
    // A hook that waits to call a callback returns no verdict, and would allow every request.
    if (typeof hook === "function" && hook.length > 2) {
      throw new TypeError(`${name} gets (event, broker) and no callback: return its verdict, or a promise of it`);
    }
  }
  return value;
}

/**
 * Starts modules and activates them for the next packet.
 * @throws AkasaError `hook_invalid` if a module fails to start; the modules already started are stopped again
 */
export async function startHooks(runner: HookRunner, modules: readonly HookModule[]): Promise<void> {
  await startAll(runner, modules);
  runner.use(modules);
}

/**
 * Reloads the hooks. Starts the new modules, then transfers state and switches over between two packets. The old
 * modules are stopped once no packet is waiting in them. `persistent` modules stay active and run last.
 * @throws AkasaError `hook_invalid` if a new module fails to start or `handOver` fails; the old modules stay active
 */
export async function replaceHooks(
  runner: HookRunner,
  modules: readonly HookModule[],
  persistent: readonly HookModule[] = [],
): Promise<void> {
  await startAll(runner, modules);
  try {
    handOver(runner, without(runner.modules, persistent), modules);
  } catch (error) {
    await stopAll(runner, modules);
    throw error;
  }
  const before = runner.use([...modules, ...persistent]);
  runner.statistics.reloads++;
  void release(runner, before, without(before.modules, persistent));
}

/**
 * Activates a list of modules. Modules that are already active keep running with their state.
 * @throws AkasaError `hook_invalid` if a new module fails to start; the old modules stay active
 */
export async function updateHooks(runner: HookRunner, modules: readonly HookModule[]): Promise<void> {
  await startAll(runner, without(modules, runner.modules));
  numberRules(modules);
  const before = runner.use(modules);
  void before.idle().then(() => stopAll(runner, without(before.modules, modules)));
}

/** Deactivates and stops all hooks. */
export async function stopHooks(runner: HookRunner): Promise<void> {
  await stopAll(runner, runner.use([]).modules);
}

function without(modules: readonly HookModule[], persistent: readonly HookModule[]): readonly HookModule[] {
  return modules.filter((module) => !persistent.includes(module));
}

async function release(runner: HookRunner, generation: Generation, modules: readonly HookModule[]): Promise<void> {
  await generation.idle();
  try {
    // Transfer the state that in-flight packets have added since the switch.
    handOver(runner, modules, runner.modules);
  } catch (error) {
    runner.warn("handOver hook", "reload", error);
  }
  await stopAll(runner, modules);
}

/** Numbers rules with the same name, so that each keeps its own counters and its own state across a reload. */
function numberRules(modules: readonly HookModule[]): void {
  const seen = new Map<string, number>();
  for (const { hooks } of modules) {
    if (!isRuleHooks(hooks)) continue;
    const name = hooks.ruleName;
    const number = (seen.get(name) ?? 0) + 1;
    seen.set(name, number);
    if (number > 1) hooks.ruleName = `${name} (${number})`;
  }
}

/** The key that matches a module with its successor for the state transfer. */
function stateKeyOf({ name, hooks }: HookModule): string {
  return isRuleHooks(hooks) ? `rule ${hooks.ruleName}` : name;
}

async function startAll(runner: HookRunner, modules: readonly HookModule[]): Promise<void> {
  numberRules(modules);
  const started: HookModule[] = [];
  for (const module of modules) {
    try {
      await module.hooks.start?.(runner.broker);
      started.push(module);
    } catch (error) {
      await stopAll(runner, started);
      const text = errorDetail(error);
      throw new AkasaError("hook_invalid", `hooks: ${module.name} failed to start: ${text}`, { cause: error });
    }
  }
}

async function stopAll(runner: HookRunner, modules: readonly HookModule[]): Promise<void> {
  for (const { name, hooks } of modules) {
    try {
      await hooks.stop?.();
    } catch (error) {
      runner.warn("stop hook", name, error);
    }
  }
}

/**
 * Transfers state from old modules to their successors. If one `handOver` fails, the old modules get their state back.
 */
function handOver(runner: HookRunner, from: readonly HookModule[], to: readonly HookModule[]): void {
  const states = new Map<string, unknown>();
  const takeOver = (modules: readonly HookModule[]): void => {
    for (const module of modules) {
      const key = stateKeyOf(module);
      if (states.has(key)) attempt(runner, "takeOver", module.name, () => module.hooks.takeOver?.(states.get(key)));
    }
  };
  const successors = new Set(to.map(stateKeyOf));
  for (const module of from) {
    const { name, hooks } = module;
    if (hooks.handOver === undefined || !successors.has(stateKeyOf(module))) continue;
    try {
      const state = hooks.handOver();
      // The state may be a promise that no successor awaits.
      attempt(runner, "handOver", name, () => state);
      states.set(stateKeyOf(module), state);
    } catch (error) {
      takeOver(from);
      const text = errorDetail(error);
      throw new AkasaError("hook_invalid", `hooks: ${name} failed to hand over its state: ${text}`, { cause: error });
    }
  }
  takeOver(to);
}

function attempt(runner: HookRunner, what: string, name: string, run: () => unknown): void {
  guardCallback(run, (error) => runner.warn(`${what} hook`, name, error))();
}
