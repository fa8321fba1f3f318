// The TypeScript types of the configuration, derived from the key schemas.

import type { Static } from "typebox";

import type { accessKeys, ruleKeys } from "./access-keys.ts";
import type { acmeKeys } from "./acme-keys.ts";
import type {
  authenticationLimitKeys,
  authenticatorKeys,
  callOutFormatKeys,
  callOutKeys,
  clientCertificateKeys,
  goAuthHttpKeys,
  jwtKeys,
  listenerAccessKeys,
  lookupKeys,
  passwordFileKeys,
  scramFileKeys,
  sqliteKeys,
  userQueryKeys,
} from "./authenticator-keys.ts";
import type { passwordKeys, saslMechanisms, scramUserKeys, tokenKeys } from "./authentication-keys.ts";
import type { clusterKeys, clusterTlsKeys } from "./cluster-keys.ts";
import type { clientTlsKeys, databaseLoginKeys, databaseTlsKeys, mysqlLoginKeys } from "./connection-keys.ts";
import type { listenerLimitKeys } from "./listener-limit-keys.ts";
import type { hookKeys } from "./hook-keys.ts";
import type { groupLimitKeys, limitKeys, TenantQuotaName } from "./limit-keys.ts";
import type {
  addressKeys,
  certificateKeys,
  clientListenerKeys,
  httpKeys,
  listenerKeys,
  socketAddressKeys,
  tlsKeys,
  webSocketKeys,
} from "./listener-keys.ts";
import type { processKeys } from "./process-keys.ts";
import type { protocolKeys } from "./protocol-keys.ts";
import type { queueKeys, streamKeys } from "./stream-keys.ts";
import type { unusedKeys } from "./unused-keys.ts";

/** Maps key schemas to the types of their values. */
type Values<Keys> = {
  readonly [Name in keyof Keys]: Keys[Name] extends object ? Static<Keys[Name]> | Absent<Keys[Name]> : never;
};
/** Restores the null of `["array", "null"]`, which TypeBox drops. */
type Absent<Key> = Key extends { readonly default: null } ? null : never;

/** The quotas of a tenant. */
export type TenantQuotasConfig = { readonly [Name in TenantQuotaName]?: number | null };

/** An entry of `streams`. */
export type StreamConfig = Partial<Values<typeof streamKeys>> & { readonly filter: string };

/** An entry of `queues`. */
export type QueueConfig = Partial<Values<typeof queueKeys>> & { readonly filter: string };

/** `limits` of a listener. */
export type ListenerLimitsConfig = Values<typeof listenerLimitKeys>;

/** The access rules of the broker or of one listener. */
export type RulesConfig = Values<typeof ruleKeys>;

/** The settings of `mqtt`, which all MQTT listeners share. */
export type PlainListenerConfig = Values<
  typeof addressKeys & typeof listenerKeys & typeof clientListenerKeys & typeof listenerAccessKeys
> & {
  readonly acl: RulesConfig | null;
  readonly limits: ListenerLimitsConfig;
};
/** TLS of a listener. */
export type CertificateConfig = Values<typeof certificateKeys>;
/** `mqtts` */
export type TlsListenerConfig = PlainListenerConfig &
  Values<typeof tlsKeys & Omit<typeof certificateKeys, keyof typeof tlsKeys>>;
/** `ws` */
export type WebSocketListenerConfig = PlainListenerConfig & Values<typeof webSocketKeys>;
/** `wss` */
export type TlsWebSocketListenerConfig = TlsListenerConfig & Values<typeof webSocketKeys>;
/** The HTTP listener. */
export type HttpListenerConfig = Values<
  typeof socketAddressKeys & Omit<typeof listenerKeys, keyof typeof httpKeys> & typeof httpKeys
> & {
  readonly tls: CertificateConfig | null;
};

type DatabaseAuthenticatorConfig = Values<typeof databaseLoginKeys & typeof userQueryKeys & typeof lookupKeys> & {
  readonly tls: Values<typeof clientTlsKeys & typeof databaseTlsKeys> | null;
};

/** An entry of `authenticators`: exactly one of its kinds is not null. */
export interface AuthenticatorConfig extends Values<typeof authenticatorKeys> {
  readonly password_file: Values<typeof passwordFileKeys> | null;
  readonly scram: Values<typeof scramFileKeys> | null;
  readonly jwt: Values<typeof jwtKeys> | null;
  readonly http:
    | (Values<typeof callOutKeys & typeof callOutFormatKeys> & { readonly tls: Values<typeof clientTlsKeys> | null })
    | null;
  readonly go_auth_http:
    | (Values<typeof goAuthHttpKeys & typeof lookupKeys> & { readonly tls: Values<typeof clientTlsKeys> | null })
    | null;
  readonly postgresql: DatabaseAuthenticatorConfig | null;
  readonly mysql: (DatabaseAuthenticatorConfig & Values<typeof mysqlLoginKeys>) | null;
  readonly sqlite: Values<typeof sqliteKeys & typeof userQueryKeys & typeof lookupKeys> | null;
  readonly client_certificate: Values<typeof clientCertificateKeys> | null;
  readonly anyone: Readonly<Record<string, never>> | null;
}

type OneOrSeveral<Settings> = Settings | readonly Settings[] | null;

/** `acme` */
export type AcmeConfig = Values<typeof acmeKeys>;

/** `cluster` */
export interface ClusterConfig extends Values<typeof clusterKeys> {
  readonly tls: Values<typeof clusterTlsKeys> | null;
}

/** The listeners: one of a kind, a list, or null for none. `clientListeners` gives them one by one. */
export interface ListenersConfig {
  readonly mqtt: OneOrSeveral<PlainListenerConfig>;
  readonly mqtts: OneOrSeveral<TlsListenerConfig>;
  readonly ws: OneOrSeveral<WebSocketListenerConfig>;
  readonly wss: OneOrSeveral<TlsWebSocketListenerConfig>;
  readonly http: HttpListenerConfig | null;
}

type Loose<Given> = Given extends readonly (infer Item)[]
  ? readonly Loose<Item>[]
  : Given extends HttpListenerConfig
    ? Partial<Omit<Given, "tls">> & { readonly tls?: Partial<CertificateConfig> | null }
    : Partial<Omit<Given, "limits" | "acl">> & {
        readonly limits?: Partial<ListenerLimitsConfig>;
        readonly acl?: Partial<RulesConfig> | null;
      };

type TopLevel = Values<typeof protocolKeys> &
  Values<typeof limitKeys> &
  Values<typeof authenticationLimitKeys> &
  Values<typeof processKeys> &
  Values<typeof unusedKeys>;

/**
 * A complete, valid configuration; frozen. Keys are spelled as in the file; each is explained in
 * docs/reference/config.md. Sizes are bytes and times seconds.
 */
export interface Config extends ConfigInput {
  /** The limit in effect. If the key was omitted or null, it is derived from the available memory. */
  readonly max_sessions: number;
  /** The limit in effect. If the key was omitted or null, it is derived from the available memory. */
  readonly max_queued_bytes: number;
  /** The limit in effect. If the key was omitted or null, it is derived from the available memory. */
  readonly max_retained_bytes: number;
}

/** A {@link Config} in which `max_sessions`, `max_queued_bytes` and `max_retained_bytes` may be null (the default). */
export interface ConfigInput extends TopLevel {
  readonly listeners: ListenersConfig;
  /** Null: no automatic certificate. */
  readonly acme: AcmeConfig | null;
  readonly auth: Values<typeof passwordKeys> & { readonly jwt: Values<typeof tokenKeys> };
  readonly acl: Values<typeof ruleKeys & typeof accessKeys>;
  readonly scram_users: Readonly<Record<string, Values<typeof scramUserKeys>>>;
  readonly group_limits: Readonly<Record<string, Partial<Values<typeof groupLimitKeys>>>>;
  readonly tenant_defaults: TenantQuotasConfig;
  readonly tenants: Readonly<Record<string, TenantQuotasConfig>>;
  readonly streams: Readonly<Record<string, StreamConfig>>;
  readonly queues: Readonly<Record<string, QueueConfig>>;
  readonly sasl_mechanisms: Static<typeof saslMechanisms>;
  readonly authenticators: readonly AuthenticatorConfig[];
  readonly hooks: readonly HookReference[];
  readonly plugins: readonly HookReference[];
  readonly hook: Values<typeof hookKeys>;
  /** Null: a standalone broker. */
  readonly cluster: ClusterConfig | null;
}

/** A module of hooks, or a plugin. */
export interface HookReference {
  /** A path that begins with `./`, `../` or `/`, the name of a package, or `akasa:NAME`. */
  readonly module: string;
  readonly options: Readonly<Record<string, unknown>>;
  /** Directory from which relative paths and packages are resolved: the file's directory, or the working directory. */
  readonly from: string;
  /** Source positions, such as `akasa.yaml: line 7`, of each option and of the module itself (under the empty name). */
  readonly places?: Readonly<Record<string, string>>;
}

interface ClusterSettings extends Partial<Omit<ClusterConfig, "nodes" | "etcd">> {
  readonly nodes: readonly string[];
  readonly etcd?: readonly string[];
}

/** Programmatic configuration: any subset of {@link Config}. Omitted keys get their defaults. */
export type ConfigSettings = Partial<
  Omit<ConfigInput, "listeners" | "acme" | "auth" | "acl" | "authenticators" | "hook" | "hooks" | "plugins" | "cluster">
> & {
  readonly listeners?: {
    readonly [Name in keyof ListenersConfig]?: Loose<NonNullable<ListenersConfig[Name]>> | null;
  };
  readonly auth?: Partial<Omit<Config["auth"], "jwt">> & { readonly jwt?: Partial<Config["auth"]["jwt"]> };
  readonly acme?: (Partial<AcmeConfig> & Pick<AcmeConfig, "domains">) | null;
  readonly acl?: Partial<Config["acl"]>;
  readonly authenticators?: readonly {
    readonly [Name in keyof AuthenticatorConfig]?: Partial<AuthenticatorConfig[Name]>;
  }[];
  readonly hook?: Partial<Config["hook"]>;
  /** A list is shorthand for `{ nodes }`. */
  readonly cluster?: ClusterSettings | readonly string[] | null;
  readonly hooks?: readonly (string | (Partial<HookReference> & Pick<HookReference, "module">))[];
  readonly plugins?: readonly (string | (Partial<HookReference> & Pick<HookReference, "module">))[];
};

/**
 * A {@link Config}, or a copy with changes such as `{ ...config, acl: { file } }`. Keys that are missing from the copy
 * get their defaults, so such code keeps working when a section gains a key. The changes are not validated.
 */
export type ChangedConfig = Omit<ConfigSettings, "hooks"> & Pick<Config, "hooks" | "data_dir">;
