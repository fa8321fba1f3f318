import type { Clock, Logger } from "../../foundation/base/mod.ts";
import type { HookBroker, Hooks } from "../../mqtt/hooks/mod.ts";
import type { CallOperation } from "../operations/mod.ts";
import type { PluginClient, PluginClientOptions } from "./client.ts";
import type { Sink } from "./sink.ts";

/** The schema of an option, in JSON Schema keywords. An option without a default is required. */
export interface PluginOption {
  readonly type: "string" | "integer" | "number" | "boolean" | "array" | "object";
  readonly description: string;
  readonly default?: unknown;
  /** Masks the value in the API and in errors. */
  readonly secret?: boolean;
  readonly enum?: readonly (string | number)[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly pattern?: string;
}

/** Option schemas by name. */
export type OptionSchemas = Readonly<Record<string, PluginOption>>;

interface OptionTypes {
  string: string;
  integer: number;
  number: number;
  boolean: boolean;
  array: readonly unknown[];
  object: Readonly<Record<string, unknown>>;
}

/** The values that option schemas accept. */
export type OptionValues<Schemas extends OptionSchemas> = {
  readonly [Name in keyof Schemas]: OptionTypes[Schemas[Name]["type"]];
};

/** The argument of a plugin's `start`. */
export interface PluginContext<Options = OptionValues<OptionSchemas>> {
  readonly options: Options;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Acts as the server, to which no access rule applies. Its subscriptions end when the service stops. */
  readonly broker: Omit<HookBroker, "logger" | "clock"> & { readonly call: CallOperation };
  /**
   * Connects an MQTT client in memory. Authentication, access rules, tenants, rules and limits apply to the client.
   * Rejects if the broker refuses the connection. The connection closes when the service stops.
   */
  readonly connect: (options?: PluginClientOptions) => Promise<PluginClient>;
}

/** An authenticated and validated request to a plugin's route. */
export interface PluginRequest {
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, unknown>>;
  readonly body: unknown;
  /** The name of the caller's API key or login. */
  readonly account: string;
  /** The tenant of the account or of `?tenant=`; null if there is none. */
  readonly tenant: string | null;
}

/** The response of a plugin's route. */
export interface PluginResponse {
  /** Default: 200. */
  readonly status?: number;
  /** Sent as JSON. */
  readonly body?: unknown;
}

/** An HTTP route under `/api/v1/plugins/NAME`. */
export interface PluginRoute<Service = unknown> {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** Such as `/devices/:id`. */
  readonly path: string;
  readonly summary: string;
  /** The lowest role that may call the route. Default: admin. */
  readonly role?: "viewer" | "operator" | "admin";
  /** Admits the accounts of tenants. `handle` must then limit itself to the request's tenant. */
  readonly tenantScoped?: boolean;
  /** JSON Schemas for validation and for the OpenAPI document. `response` describes status 200. */
  readonly schema?: { readonly query?: object; readonly body?: object; readonly response?: object };
  handle(request: PluginRequest, service: Service): PluginResponse | Promise<PluginResponse>;
}

/** A metric that is read on each scrape. */
export interface PluginMetric<Service = unknown> {
  readonly type: "counter" | "gauge";
  readonly help: string;
  read(service: Service): number;
}

/** A counter that a plugin's hooks increase. The broker sums it over the shards, and keeps it across reloads. */
export interface HookCounter {
  /**
   * Adds `amount`, by default 1.
   * @throws RangeError if `amount` is negative or not finite
   */
  add(amount?: number): void;
}

/** An extension of the broker. `Service` is the result of `start`, which the other functions receive. */
export interface Plugin<Schemas extends OptionSchemas = OptionSchemas, Service = unknown> {
  /** Lowercase letters, digits and hyphens. */
  readonly name: string;
  readonly options?: Schemas;
  /**
   * Creates the hooks of one shard. Hooks share no memory with the service; they count in `counters`. The broker always
   * passes `context`.
   */
  hooks?(
    options: OptionValues<Schemas>,
    context?: { readonly counters: Readonly<Record<string, HookCounter>> },
  ): Hooks | Promise<Hooks>;
  /** The counters of the hooks. Each key becomes the metric `akasa_plugin_NAME_KEY`. */
  readonly counters?: Readonly<Record<string, { readonly help: string }>>;
  /** Sinks for flows, by connection type. */
  readonly sinks?: Readonly<Record<string, Sink>>;
  /** Starts the service, once per node, after the listeners have opened. */
  start?(context: PluginContext<OptionValues<Schemas>>): Service | Promise<Service>;
  /** Applies options to the running service. Without `reload`, changed options restart the service. */
  reload?(service: Service, options: OptionValues<Schemas>): void | Promise<void>;
  /** Stops the service while the broker still runs. */
  stop?(service: Service): void | Promise<void>;
  readonly routes?: readonly PluginRoute<Service>[];
  /** Each key becomes the metric `akasa_plugin_NAME_KEY`. */
  readonly metrics?: Readonly<Record<string, PluginMetric<Service>>>;
  /** Returns a short text for each current problem, for `akasa status`, the dashboard and alerts. */
  problems?(service: Service): readonly string[];
}

/** A plugin that the embedding application passes to the broker, with or without options. */
export type PluginUse = Plugin | { readonly plugin: Plugin; readonly options: Readonly<Record<string, unknown>> };

/** A plugin as its author writes it: the hooks get exactly the declared counters. */
interface PluginDefinition<Schemas extends OptionSchemas, Service, Counter extends string> extends Plugin<
  Schemas,
  Service
> {
  readonly counters?: Readonly<Record<Counter, { readonly help: string }>>;
  hooks?(
    options: OptionValues<Schemas>,
    context: { readonly counters: Readonly<Record<Counter, HookCounter>> },
  ): Hooks | Promise<Hooks>;
}

/** Returns the plugin unchanged, and infers the types of its options, its service and its counters. */
export function definePlugin<const Schemas extends OptionSchemas, Service = undefined, Counter extends string = string>(
  plugin: PluginDefinition<Schemas, Service, Counter>,
): Plugin {
  return plugin;
}
