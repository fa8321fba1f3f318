import { type Logger, randomToken } from "../base/mod.ts";
import type { Config, HookReference } from "../config/mod.ts";
import {
  checkHooks,
  type HookLimits,
  type HookModule,
  type HookPointName,
  type HookRunner,
  type Hooks,
  type HookSwitch,
  hookSwitches,
  replaceHooks,
  startHooks,
  stopHooks,
} from "../hooks/mod.ts";

/** Returns the limits for asynchronous hooks. */
export function hookLimitsOf({ hook }: Config): HookLimits {
  return {
    timeoutMilliseconds: hook.timeout_seconds * 1000,
    timeoutVerdict: hook.timeout_verdict,
    parkedMax: hook.max_parked_packets,
  };
}

/** Returns the hook points that the `hook.enable_*` keys of the Rust original disable. */
export function disabledPoints({ hook }: Config): ReadonlySet<HookPointName> {
  const names = Object.keys(hookSwitches) as HookSwitch[];
  return new Set(names.filter((name) => !hook[name]).flatMap((name) => [...hookSwitches[name]]));
}

/** Loads hook modules from scratch. A broker without any does not load the loader and the built-in hooks. */
export async function loadModules(references: readonly HookReference[]): Promise<readonly HookModule[]> {
  if (references.length === 0) return [];
  const { loadHookModules } = await import("../builtins/mod.ts");
  return loadHookModules(references, randomToken());
}

/** The hooks of one shard: the configured modules, followed by the embedding application's hooks. */
export class HookSet {
  readonly #runner: HookRunner;
  readonly #own: readonly HookModule[];
  readonly #logger: Logger;
  readonly #onLoaded: () => void;
  #references: readonly HookReference[] = [];
  /** Serializes reloads. */
  #last: Promise<void> = Promise.resolve();

  /** @param onLoaded called when new modules are in use */
  constructor(runner: HookRunner, own: Hooks | readonly Hooks[] | undefined, logger: Logger, onLoaded: () => void) {
    this.#onLoaded = onLoaded;
    this.#runner = runner;
    this.#logger = logger;
    const given = own === undefined ? [] : [own].flat();
    this.#own = given.map((hooks, index) => ({
      name: hooks.name ?? `embedded #${index + 1}`,
      hooks: checkHooks(hooks),
    }));
  }

  async start(references: readonly HookReference[]): Promise<void> {
    this.#references = references;
    const modules = [...(await loadModules(references)), ...this.#own];
    this.#warnOfSwitches(modules);
    await startHooks(this.#runner, modules);
    this.#onLoaded();
  }

  /** Reloads the modules. The embedding application's hooks cannot be reloaded and stay in place. */
  reload(references: readonly HookReference[] = this.#references): Promise<void> {
    const reloaded = this.#last.then(() => this.#reload(references));
    this.#last = reloaded.catch(() => {});
    return reloaded;
  }

  async stop(): Promise<void> {
    await this.#last;
    await stopHooks(this.#runner);
  }

  /** Configuration files of the Rust original disable hook points, which would silently ignore added hooks. */
  #warnOfSwitches(modules: readonly HookModule[]): void {
    for (const { name, hooks } of modules) {
      const off = [...this.#runner.disabled].filter((point) => hooks[point] !== undefined);
      if (off.length > 0) {
        this.#logger.warn("hooks are not called: hook.enable_* is false", { module: name, points: off.join(", ") });
      }
    }
  }

  async #reload(references: readonly HookReference[]): Promise<void> {
    const modules = await loadModules(references);
    await replaceHooks(this.#runner, modules, this.#own);
    this.#references = references;
    this.#warnOfSwitches(modules);
    this.#onLoaded();
    if (modules.length > 0) this.#logger.info("hooks loaded", { modules: modules.map(({ name }) => name).join(", ") });
  }
}
