// Settings that the MQTT standard allows and that break widely used clients; see
// docs/reference/topics/client-compatibility.md.
import type { Config } from "./config.ts";
import { isMapping } from "./defaults.ts";
import { dotted } from "./problem.ts";
import { valueAt } from "./validate.ts";
import type { ConfigWarning } from "./warnings.ts";

type Path = readonly string[];

/** Keeps the meaning of a key in `given` that is older than the key that now refines it. */
export function withImpliedKeys(config: Config, given: unknown): Config {
  const implied = (key: keyof Config, value: boolean | number, older: keyof Config): object =>
    valueAt(given, [key]) === undefined && valueAt(given, [older]) !== undefined ? { [key]: value } : {};
  return {
    ...config,
    ...implied("copy_per_subscription_id", false, "multiple_subscription_id_in_publish"),
    ...implied("send_topic_aliases", true, "topic_alias_max"),
    ...implied("max_inflight_client_qos2", config.max_inflight_client, "max_inflight_client"),
  };
}

/** Returns a warning for each value in `given` with which a widely used client fails. */
export function clientWarnings(given: unknown, lineOf: (path: Path) => number | undefined): ConfigWarning[] {
  const warnings: ConfigWarning[] = [];
  const warn = (path: Path, message: string): void =>
    void warnings.push({ key: dotted(path), line: lineOf(path), message });
  for (const path of receiveMaximumPaths(given)) {
    const value = valueAt(given, path);
    // CONNACK omits 65535, which is the protocol's default.
    if (typeof value !== "number" || value <= 0x7fff || value === 0xffff) continue;
    warn(path, "Paho Java reads this Receive Maximum as negative, and cannot publish. Use at most 32767, or 65535");
  }
  const merges = ["multiple_subscription_id_in_publish"];
  if (valueAt(given, merges) === true && valueAt(given, ["copy_per_subscription_id"]) === undefined) {
    warn(
      merges,
      "Node-RED ignores messages with several Subscription Identifiers. " +
        "Remove the key, or confirm it with copy_per_subscription_id: false",
    );
  }
  return warnings;
}

function receiveMaximumPaths(given: unknown): Path[] {
  const kinds = valueAt(given, ["listeners"]);
  const listeners = Object.entries(isMapping(kinds) ? kinds : {}).flatMap(([kind, value]) =>
    Array.isArray(value) ? value.map((_, index) => [kind, String(index)]) : [[kind]],
  );
  return [["max_inflight_server"], ...listeners.map((path) => ["listeners", ...path, "limits", "max_inflight"])];
}
