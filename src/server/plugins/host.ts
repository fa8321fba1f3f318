import { isDeepStrictEqual } from "node:util";
import { AkasaError, type Fault } from "../../foundation/base/mod.ts";
import type { HookReference } from "../../foundation/config/mod.ts";
import { checkResponse } from "./check-plugin.ts";
import type { DeviceCalls, DeviceRequest, DeviceResponse } from "./device-calls.ts";
import { counterKey, type LoadedPlugin, loadPlugins, pluginError, redacted } from "./loader.ts";
import type { Plugin, PluginMetric, PluginRequest, PluginResponse, PluginRoute } from "./plugin.ts";
import { Service, type ServiceDependencies } from "./service.ts";

/** Dependencies of a {@link PluginHost}. */
export type HostDependencies = ServiceDependencies;

/** The current value of a plugin's metric. */
export interface PluginMetricValue extends Pick<PluginMetric, "type" | "help"> {
  readonly name: string;
  readonly value: number;
}

/** Runs the services of a node's plugins on the main thread, with their routes, metrics and problems. */
export class PluginHost {
  readonly #dependencies: HostDependencies;
  readonly #services = new Map<string, Service>();
  /** The plugins that should be running. */
  #plugins: readonly LoadedPlugin[] = [];
  /** The plugins at startup, whose routes and sinks are registered. */
  #initial: readonly LoadedPlugin[] = [];
  #calls: Promise<Service> | null = null;
  /** Serializes starts, reloads and the stop. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(dependencies: HostDependencies) {
    this.#dependencies = dependencies;
  }

  get plugins(): readonly LoadedPlugin[] {
    return this.#plugins;
  }

  /** False during a restart of the service, and after a failed rollback. */
  isRunning(name: string): boolean {
    return this.#services.has(name);
  }

  /** The routes to register, by plugin name. */
  get routes(): ReadonlyMap<string, readonly PluginRoute[]> {
    return new Map(this.#initial.map(({ plugin }) => [plugin.name, plugin.routes ?? []]));
  }

  /** @throws AkasaError `config_invalid`; call {@link stop} then */
  start(plugins: readonly LoadedPlugin[]): Promise<void> {
    this.#plugins = plugins;
    this.#initial = plugins;
    return this.#serialize(async () => {
      for (const loaded of plugins) await this.#start(loaded);
    });
  }

  /** @param references undefined reloads the current modules */
  reload(references: readonly HookReference[] | undefined, reloadHooks: () => Promise<void>): Promise<void> {
    return this.#serialize(async () => {
      const own = this.#plugins.filter(({ reference }) => reference === null);
      const next = await loadPlugins(references ?? this.#plugins.flatMap(({ reference }) => reference ?? []), own);
      const configured = next.filter(({ reference }) => reference !== null);
      for (const loaded of configured) this.#checkReloadable(loaded);
      const undo: (() => Promise<unknown>)[] = [];
      try {
        await this.#replace(configured, undo);
        await reloadHooks();
        this.#plugins = next;
      } catch (error) {
        for (const step of undo.toReversed()) {
          await step().catch((cause: unknown) => {
            this.#dependencies.logger.error("plugin rollback failed", { problem: String(cause) });
          });
        }
        throw error;
      }
    });
  }

  stop(): Promise<void> {
    return this.#serialize(async () => {
      await this.#calls;
      for (const service of [...this.#services.values()].toReversed()) await this.#stop(service);
    });
  }

  /** Calls a device through the built-in plugin, which starts on the first call. */
  async request(request: DeviceRequest): Promise<DeviceResponse> {
    this.#calls ??= import("./device-calls.ts").then(({ plugin }) =>
      this.#start({ plugin, options: {}, reference: null }),
    );
    return ((await this.#calls).value as DeviceCalls).call(request);
  }

  /** Calls the current version of a route. Returns null if the plugin is not running. */
  async handle(name: string, index: number, request: PluginRequest): Promise<PluginResponse | null> {
    if (!this.#services.has(name)) await this.#last;
    const service = this.#services.get(name);
    const route = service?.loaded.plugin.routes?.[index];
    if (service === undefined || route === undefined) return null;
    try {
      return checkResponse(await route.handle(request, service.value));
    } catch (error) {
      // oxlint-disable-next-line preserve-caught-error -- the cause may quote a secret
      throw new Error(pluginError(service.loaded, `${route.method} ${route.path}`, error).message);
    }
  }

  /**
   * Reads all metrics and problems. A plugin that throws has a problem, and does not affect other plugins.
   * @param counts the counters of hooks, summed over the shards
   */
  read(counts: Readonly<Record<string, number>> = {}): {
    readonly metrics: readonly PluginMetricValue[];
    readonly faults: readonly Fault[];
  } {
    const metrics = new Map<string, PluginMetricValue>();
    const stopped = this.#plugins.filter(({ plugin }) => !this.#services.has(plugin.name));
    const problems = stopped.map(({ plugin }) => `${plugin.name}: not running`);
    const add = (plugin: Plugin, key: string, { type, help }: Omit<PluginMetric, "read">, value: unknown): void => {
      const name = `akasa_plugin_${plugin.name.replaceAll("-", "_")}_${key}`;
      const isValid = typeof value === "number" && Number.isFinite(value) && (type === "gauge" || value >= 0);
      if (isValid && !metrics.has(name)) metrics.set(name, { name, type, help, value });
      else problems.push(`${plugin.name}: the metric ${key} is invalid`);
    };
    for (const { plugin } of this.#plugins) {
      for (const [key, { help }] of Object.entries(plugin.counters ?? {}))
        add(plugin, key, { type: "counter", help }, counts[counterKey(plugin, key)] ?? 0);
    }
    for (const [owner, { loaded, value: service }] of this.#services) {
      const texts = readSafely(() => loaded.plugin.problems?.(service) ?? []);
      if (Array.isArray(texts) && texts.every((text) => typeof text === "string"))
        for (const text of texts) problems.push(`${owner}: ${redacted(loaded, text)}`);
      else problems.push(`${owner}: problems() throws, or does not return a list of strings`);
      for (const [key, metric] of Object.entries(loaded.plugin.metrics ?? {})) {
        const value = readSafely(() => metric.read(service));
        add(loaded.plugin, key, metric, value);
      }
    }
    return { metrics: [...metrics.values()], faults: problems.map((subject) => ({ kind: "pluginProblem", subject })) };
  }

  /**
   * The HTTP server cannot change its routes, and a new handler must not run under the old role or schema. The flow
   * thread imports a sink once.
   */
  #checkReloadable({ plugin, code }: LoadedPlugin): void {
    const initial = this.#initial.find((other) => other.plugin.name === plugin.name);
    const hasOldSinks = Object.keys(plugin.sinks ?? {}).length > 0 && code?.digest !== initial?.code?.digest;
    if (!hasOldSinks && declarationsOf(initial?.plugin ?? {}) === declarationsOf(plugin)) return;
    throw new AkasaError("config_invalid", `plugin ${plugin.name}: new or changed routes and sinks need a restart`);
  }

  async #replace(plugins: readonly LoadedPlugin[], undo: (() => Promise<unknown>)[]): Promise<void> {
    // Stop first, because the next version may need the same port.
    for (const [name, service] of [...this.#services].toReversed()) {
      const { loaded } = service;
      const next = plugins.find(({ plugin }) => plugin.name === name);
      if (loaded.reference === null || (next !== undefined && keepsRunning(loaded, next))) continue;
      await this.#stop(service);
      undo.push(() => this.#start(loaded));
    }
    for (const next of plugins) {
      const running = this.#services.get(next.plugin.name);
      if (running === undefined) {
        const service = await this.#start(next);
        undo.push(() => this.#stop(service));
      } else {
        const { loaded } = running;
        await running.reload(next);
        undo.push(() => running.reload(loaded));
      }
    }
  }

  async #start(loaded: LoadedPlugin): Promise<Service> {
    const service = new Service(loaded, this.#dependencies);
    await service.start();
    this.#services.set(loaded.plugin.name, service);
    return service;
  }

  #stop(service: Service): Promise<void> {
    this.#services.delete(service.loaded.plugin.name);
    return service.stop();
  }

  #serialize(change: () => Promise<void>): Promise<void> {
    const changed = this.#last.then(change);
    this.#last = changed.catch(() => {});
    return changed;
  }
}

/** Returns null if `read` throws or is async. Logging its error on every scrape would flood the log. */
function readSafely(read: () => unknown): unknown {
  try {
    const value = read();
    if (!(value instanceof Promise)) return value;
    value.catch(() => {});
  } catch {
    // The caller reports a problem.
  }
  return null;
}

function declarationsOf({ routes = [], sinks = {} }: Partial<Plugin>): string {
  return JSON.stringify([routes, sinks]);
}

/**
 * Changed code replaces a service, and so do changed options unless the service has `reload`. Running code gets only
 * options that fit its own schemas.
 */
function keepsRunning(before: LoadedPlugin, next: LoadedPlugin): boolean {
  if (before.code?.hasOutdatedImport() === true) return false;
  const identityOf = ({ plugin, reference, code }: LoadedPlugin): string =>
    JSON.stringify([reference?.module, reference?.from, plugin.options, code?.digest]);
  const hasSameOptions = isDeepStrictEqual(before.options, next.options) && before.fileStamps === next.fileStamps;
  return identityOf(before) === identityOf(next) && (hasSameOptions || before.plugin.reload !== undefined);
}
