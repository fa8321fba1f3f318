/** The plugin interface, and the code that loads and runs plugins. That code is imported only when it is used. */
export type { PluginClient, PluginClientOptions, PluginMessage } from "./client.ts";
export type { DeviceRequest, DeviceResponse } from "./device-calls.ts";
export type { HostDependencies, PluginHost, PluginMetricValue } from "./host.ts";
export type { LoadedPlugin } from "./loader.ts";
export { NodePlugins, pluginLoader } from "./node-plugins.ts";
export {
  definePlugin,
  type HookCounter,
  type Plugin,
  type PluginContext,
  type PluginMetric,
  type PluginOption,
  type PluginRequest,
  type PluginResponse,
  type PluginRoute,
  type PluginUse,
} from "./plugin.ts";
export { RequestError } from "./request-error.ts";
export { defineSink, type Sink, type SinkDriver, type SinkRow, type SinkServer, testSink } from "./sink.ts";
