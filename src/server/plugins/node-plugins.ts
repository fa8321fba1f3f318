import type { HookReference } from "../../foundation/config/mod.ts";
import type { DeviceRequest, DeviceResponse } from "./device-calls.ts";
import type { HostDependencies, PluginHost } from "./host.ts";
import type * as loader from "./loader.ts";

/** Imports the plugin loader. */
export function pluginLoader(): Promise<typeof loader> {
  return import("./loader.ts");
}

/** A broker's handle on its {@link PluginHost}, which is imported on first use. */
export class NodePlugins {
  readonly #dependencies: HostDependencies;
  #opening: Promise<PluginHost> | null = null;
  #host: PluginHost | null = null;
  #isStopped = false;

  constructor(dependencies: HostDependencies) {
    this.#dependencies = dependencies;
  }

  /** Null while no plugin has been used. */
  get host(): PluginHost | null {
    return this.#host;
  }

  open(): Promise<PluginHost> {
    this.#opening ??= import("./host.ts").then(({ PluginHost }) => (this.#host = new PluginHost(this.#dependencies)));
    return this.#opening;
  }

  async request(request: DeviceRequest): Promise<DeviceResponse> {
    return this.#isStopped ? { outcome: "refused" } : (await this.open()).request(request);
  }

  /** Reloads the services and then the hooks. If either fails, both keep their previous version. */
  async reload(references: readonly HookReference[] | undefined, reloadHooks: () => Promise<void>): Promise<void> {
    if (this.#isStopped || (this.#opening === null && (references ?? []).length === 0)) return reloadHooks();
    return (await this.open()).reload(references, reloadHooks);
  }

  /** Stops the services first, so that they can still use the broker. */
  stop(stopBroker: () => Promise<void>): Promise<void> {
    this.#isStopped = true;
    return this.#opening === null
      ? stopBroker()
      : this.#opening.then((host) => host.stop()).then(stopBroker, stopBroker);
  }
}
