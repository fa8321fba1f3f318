// Assembles the schema of the whole configuration from the `*-keys.ts` files.

import { accessKeys, ruleKeys } from "./access-keys.ts";
import { acmeKeys } from "./acme-keys.ts";
import { passwordKeys, saslMechanisms, scramUserKeys, tokenKeys } from "./authentication-keys.ts";
import {
  anyoneKeys,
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
import { clusterKeys, clusterTlsKeys } from "./cluster-keys.ts";
import { databaseKeys, mysqlConnectionKeys, tlsKey } from "./connection-keys.ts";
import { hookKeys, hookModules } from "./hook-keys.ts";
import { type KeySchema, type KeySchemas, section } from "./key-schema.ts";
import { listenerLimitKeys } from "./listener-limit-keys.ts";
import { groupLimitKeys, limitKeys, tenantQuotaKeys } from "./limit-keys.ts";
import {
  addressKeys,
  certificateKeys,
  clientListenerKeys,
  httpKeys,
  listenerKeys,
  socketAddressKeys,
  tlsKeys,
  webSocketKeys,
} from "./listener-keys.ts";
import { processKeys } from "./process-keys.ts";
import { protocolKeys } from "./protocol-keys.ts";
import { queueKeys, streamKeys } from "./stream-keys.ts";
import { unusedKeys } from "./unused-keys.ts";

/** A chapter of the configuration, as the default file and the reference show it. */
export interface Chapter {
  readonly title: string;
  readonly keys: KeySchemas;
}

function clientListener(description: string, address: KeySchemas, more: KeySchemas = {}): KeySchema {
  const limits = section(
    "Limits for this listener and its clients. null: the value for all listeners.",
    listenerLimitKeys,
  );
  const acl = kind("Access rules that replace the top-level acl on this listener. null: the top-level acl.", ruleKeys);
  const keys = { ...address, ...listenerKeys, ...clientListenerKeys, ...listenerAccessKeys, ...more, acl, limits };
  return { ...section(description, keys), type: ["object", "null"], default: null, several: true };
}

function kind(description: string, keys: KeySchemas): KeySchema {
  return { ...section(description, keys), type: ["object", "null"], default: null };
}

const httpListener: KeySchema = {
  ...section("HTTP listener for the admin API and the dashboard. By default, /health and /metrics need no login.", {
    ...socketAddressKeys,
    ...listenerKeys,
    ...httpKeys,
    tls: kind("HTTPS. null: plain HTTP.", certificateKeys),
  }),
  type: ["object", "null"],
  default: null,
};

const listeners: KeySchema = {
  ...section("Network listeners. If this section is present, listeners that it omits are disabled.", {
    mqtt: clientListener("MQTT over TCP or a Unix socket.", addressKeys),
    mqtts: clientListener("MQTT over TLS.", socketAddressKeys, { ...certificateKeys, ...tlsKeys }),
    ws: clientListener("MQTT over WebSocket.", addressKeys, webSocketKeys),
    wss: clientListener("MQTT over WebSocket and TLS.", socketAddressKeys, {
      ...certificateKeys,
      ...tlsKeys,
      ...webSocketKeys,
    }),
    http: httpListener,
  }),
  default: { mqtt: { addr: "127.0.0.1:1883" } },
};

const scramUsers: KeySchema = {
  type: "object",
  description: "Users for SCRAM-SHA-256, by name, in the format of the Rust original.",
  additionalProperties: section("One user.", scramUserKeys),
  default: {},
};

const authenticators: KeySchema = {
  type: "array",
  description: [
    "Additional authenticators, tried after auth and scram_users. The first that recognizes a client decides. Each entry is",
    "of one kind.",
  ],
  items: section("One authenticator.", {
    ...authenticatorKeys,
    password_file: kind("User name and password, from a file.", passwordFileKeys),
    scram: kind("SCRAM (enhanced authentication, MQTT 5.0), from a file.", scramFileKeys),
    jwt: kind("A JSON Web Token as password, as user name, or by the method OAUTHBEARER.", jwtKeys),
    http: kind("An HTTP service that authenticates each client.", {
      ...callOutKeys,
      ...callOutFormatKeys,
      tls: { ...tlsKey, description: "TLS for https URLs. null: trust the public CAs built into Node.js." },
    }),
    go_auth_http: kind("The earlier name of http with format: go_auth.", {
      ...goAuthHttpKeys,
      ...lookupKeys,
      tls: { ...tlsKey, description: "TLS for https URLs. null: trust the public CAs built into Node.js." },
    }),
    postgresql: kind("Users and access rules in PostgreSQL.", { ...databaseKeys, ...userQueryKeys, ...lookupKeys }),
    mysql: kind("Users and access rules in MySQL or MariaDB.", {
      ...mysqlConnectionKeys,
      ...userQueryKeys,
      ...lookupKeys,
    }),
    sqlite: kind("Users and access rules in an SQLite file.", { ...sqliteKeys, ...userQueryKeys, ...lookupKeys }),
    client_certificate: kind(
      "The client's TLS certificate. use_identity_as_username of the listener selects the user name in it.",
      clientCertificateKeys,
    ),
    anyone: kind(
      "Accepts every client, with any credentials. Used only by listeners that name it explicitly.",
      anyoneKeys,
    ),
  }),
  default: [],
};

const groupLimits: KeySchema = {
  type: "object",
  description: [
    "Limits that all clients of a group share, by group name. A client's groups come from its",
    "token, a user database, an HTTP authenticator or a hook.",
  ],
  additionalProperties: section("One group.", groupLimitKeys),
  default: {},
};

const tenantKeys: KeySchemas = {
  tenant_defaults: section("Quotas of each tenant, for the whole broker. null or 0: no limit.", tenantQuotaKeys),
  tenants: {
    type: "object",
    description: [
      "Quotas of individual tenants, by name. null: the value of tenant_defaults. 0: no limit. A tenant does not have to",
      "be listed here. See docs/guide/tenants.md.",
    ],
    additionalProperties: section("One tenant.", tenantQuotaKeys),
    default: {},
  },
};

const destinationKeys: KeySchemas = {
  streams: {
    type: "object",
    description: [
      "Streams keep the history of topics, by NAME or TENANT/NAME. Clients read them with $stream/NAME. See",
      "docs/guide/streams.md.",
    ],
    additionalProperties: section("One stream.", streamKeys),
    default: {},
  },
  queues: {
    type: "object",
    description: "Work queues, by NAME or TENANT/NAME. Each message goes to one subscriber of $queue/NAME.",
    additionalProperties: section("One queue.", queueKeys),
    default: {},
  },
};

const cluster: KeySchema = {
  ...section("Runs several nodes as one highly available broker. See docs/guide/cluster.md.", {
    ...clusterKeys,
    tls: kind("TLS between the nodes, and to etcd endpoints with https URLs.", clusterTlsKeys),
  }),
  type: ["object", "null"],
  default: null,
  listKey: "nodes",
};

const acme = kind(
  "Obtains and renews a certificate by ACME, for mqtts, wss and http.tls without cert_file. See docs/guide/tls.md.",
  acmeKeys,
);

/** The chapters of the configuration, in documentation order. */
export const chapters: readonly Chapter[] = [
  { title: "Listeners", keys: { listeners } },
  { title: "Automatic TLS", keys: { acme } },
  {
    title: "Authentication",
    keys: {
      auth: section("Users and passwords.", { ...passwordKeys, jwt: section("JSON Web Tokens.", tokenKeys) }),
      scram_users: scramUsers,
      sasl_mechanisms: saslMechanisms,
      authenticators,
      ...authenticationLimitKeys,
    },
  },
  { title: "Access control", keys: { acl: section("Access rules.", { ...ruleKeys, ...accessKeys }) } },
  { title: "Protocol", keys: protocolKeys },
  { title: "Limits", keys: { ...limitKeys, group_limits: groupLimits } },
  { title: "Tenants", keys: tenantKeys },
  { title: "Streams and queues", keys: destinationKeys },
  { title: "Process", keys: processKeys },
  { title: "Cluster", keys: { cluster } },
  { title: "Hooks", keys: { hooks: hookModules, hook: section("How hooks are called.", hookKeys) } },
  {
    title: "Plugins",
    keys: {
      plugins: {
        ...hookModules,
        expects: "a list of modules: each a path (./my-plugin.ts), a package, or { module, options }",
        description: [
          "Plugins, started in this order: a path that begins with `./`, relative to this file, or a package.",
          "`{ module, options }` passes options. Plugins are trusted code. SIGHUP reloads them.",
        ],
      },
    },
  },
  { title: "Ignored keys of the Rust original", keys: unusedKeys },
];

/** The single definition of all keys, with their types, ranges, defaults and descriptions. */
export const configSchema: KeySchema = section(
  "Configuration of Akasa.",
  Object.assign({}, ...chapters.map((chapter) => chapter.keys)),
);
