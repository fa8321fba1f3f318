/** Translates the protocol options of a bridge. Options that are not set get mosquitto's defaults, not Akasa's. */
import type { Keys } from "./conversion.ts";
import type { Findings } from "./findings.ts";
import { isTrue } from "./read-conf.ts";
import type { Bridge } from "./sections.ts";

const versions: ReadonlyMap<string, 3 | 4 | 5> = new Map([
  ["mqttv31", 3],
  ["mqttv311", 4],
  ["mqttv50", 5],
]);

/** mosquitto raises a shorter Keep Alive to this value. */
const keepAliveSecondsMin = 5;

/** Returns the keys for the protocol version and the remote session. */
export function sessionKeys({ options, line }: Bridge, findings: Findings): Keys {
  const version = versions.get(options.value("bridge_protocol_version")?.toLowerCase() ?? "") ?? 4;
  const isClean = options.isOn("cleansession");
  const keepAlive = Number(options.value("keepalive_interval"));
  const keys: Keys = {
    version,
    keep_alive: Number.isInteger(keepAlive) ? Math.min(65_535, Math.max(keepAliveSecondsMin, keepAlive)) : 60,
    clean_session: isClean,
    // With MQTT 5.0, mosquitto always subscribes with No Local.
    try_private: version === 5 || isTrue(options.value("try_private") ?? "true"),
    send_retained: true,
  };
  if (version === 5 && !isClean) {
    const expiry = Number(options.value("bridge_session_expiry_interval"));
    if (Number.isInteger(expiry)) keys["session_expiry"] = Math.min(0xffff_ffff, expiry);
    else findings.note(line, "the remote session never expires; set session_expiry in the connection file to limit it");
  }
  const local = options.line("local_cleansession") ?? options.line("cleansession");
  if (local !== undefined && isTrue(local.value)) {
    findings.note(local, "outgoing messages are queued while the remote broker is unreachable");
  }
  const start = options.line("start_type");
  if (start?.value.toLowerCase() === "lazy") findings.note(start, "the bridge stays connected while it is idle");
  return keys;
}

/** Returns the keys for publishing the connection state, which mosquitto does by default. */
export function notificationKeys({ options, line }: Bridge, clientId: string, findings: Findings): Keys {
  if (!isTrue(options.value("notifications") ?? "true")) return {};
  const topic = options.value("notification_topic");
  if (/[#+]/.test(topic ?? clientId)) {
    findings.note(line, "the connection state is not published, because its topic would contain a wildcard");
    return {};
  }
  return {
    notifications: true,
    ...(options.isOn("notifications_local_only") ? { notifications_local_only: true } : {}),
    ...(topic === undefined ? {} : { notification_topic: topic }),
  };
}
