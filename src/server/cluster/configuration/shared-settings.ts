// The configuration file is not replicated, but a failover must not change who may do what, or which messages are kept.
import { basename } from "node:path";
import {
  clientListeners,
  type Config,
  type HookReference,
  isMapping,
  moduleOptions,
} from "../../../foundation/config/mod.ts";
import { digestOf, type SettingsReport } from "./document.ts";
import { privateDigestOf } from "./document-disk.ts";

/** Limits of memory and rates may differ with the machines. Streams and queues are compared by their own catalog. */
const sharedKeys = [
  "auth",
  "authenticators",
  "scram_users",
  "sasl_mechanisms",
  "acl",
  "hook",
  "durability",
  "flows_dir",
  "rules_dir",
  "message_expiry",
  "newest_value_only",
  "queue_qos0_messages",
  "when_queue_full",
  "when_queue_full_by_topic",
  "max_allowed_qos",
  "max_session_expiry_interval",
  "retain_available",
  "session_ownership",
  "strict_dollar_topics",
] as const satisfies readonly (keyof Config)[];

const listenerKeys: ReadonlySet<string> = new Set([
  "acl",
  "allow_anonymous",
  "authenticators",
  "client_id_prefixes",
  "crl_file",
  "fail_if_no_peer_cert",
  "mount_point",
  "revoked_file",
  "tenant",
  "tenant_from_certificate",
  "trust_user_name",
  "use_identity_as_username",
  "use_user_name_as_client_id",
  "verify_peer",
]);

/** Paths, addresses and logins, of which only the presence is compared. */
const localKey = /(?:^|_)(?:file|dir|url)$|^(?:path|host|port|socket|user|password)$/;

/** Returns a digest for each setting that the nodes must agree on. */
export async function settingsDigests(config: Config): Promise<SettingsReport["digests"]> {
  const settings: (readonly [string, unknown])[] = [
    ...sharedKeys.map((key) => [key, comparable(config[key], key)] as const),
    ["hooks", config.hooks.map(comparableModule)],
    ["plugins", config.plugins.map(comparableModule)],
    ["cluster.allow_single_copy", config.cluster?.allow_single_copy],
    ["cluster.floating_address", config.cluster?.floating_address],
    ...clientListeners(config.listeners).map(({ name, settings: all }) => {
      const access = Object.fromEntries(Object.entries(all).filter(([key]) => listenerKeys.has(key)));
      return [`listeners.${name}`, comparable(access, "")] as const;
    }),
  ];
  const digests: Record<string, string> = {};
  for (const [key, value] of settings) {
    const text = JSON.stringify(value ?? null);
    const mayHaveSecrets =
      (key === "hooks" && config.hooks.length > 0) || (key === "auth" && config.auth.users !== null);
    digests[key] = mayHaveSecrets ? await privateDigestOf(text, key) : digestOf(text);
  }
  return digests;
}

/** The options of other people's modules may be specific to a machine. */
function comparableModule({ module, options }: HookReference): unknown {
  if (!module.startsWith("akasa:")) return basename(module);
  const isPath = (key: string): boolean => localKey.test(key) || moduleOptions.some((each) => each === key);
  return [
    module,
    Object.keys(options)
      .toSorted()
      .map((key) => [key, isPath(key) || options[key]]),
  ];
}

function comparable(value: unknown, key: string): unknown {
  if (Array.isArray(value)) return value.map((item) => comparable(item, key));
  if (!isMapping(value)) return localKey.test(key) ? value !== null : value;
  return Object.keys(value)
    .toSorted()
    .map((name) => [name, comparable(value[name], name)]);
}
