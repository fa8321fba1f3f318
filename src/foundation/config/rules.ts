// Validation that involves several keys. It runs after the schema validation has passed.

import { isTenantName, tenantNameRule } from "../base/mod.ts";
import { acmeProblems } from "./acme.ts";
import { isTopicFilter } from "../protocol/mod.ts";
import { isLocal, parseListenerAddress } from "./address.ts";
import { durabilityProblems } from "./durability.ts";
import { httpProxyProblems } from "./http-problems.ts";
import { clusterProblems } from "./cluster-problems.ts";
import type { CertificateConfig, Config, RulesConfig, TlsListenerConfig } from "./config.ts";
import { callOutProblems } from "./call-out.ts";
import { deviceCaProblems } from "./device-ca.ts";
import { authenticatorProblems, namedAuthenticators } from "./authenticators.ts";
import { type ClientListener, clientListeners } from "./listeners.ts";
import { dotted, type Problem } from "./problem.ts";
import { destinationProblems } from "./stream-keys.ts";
import { valueAt } from "./validate.ts";

/** Who runs the broker. An embedding application can add an `authenticate` hook and attach a listener. */
export type ConfigUse = "command" | "embedded";

/** Finds keys that contradict each other. `given` is the configuration without defaults. */
export function ruleProblems(config: Config, given: unknown, use: ConfigUse): Problem[] {
  return [
    ...listenerProblems(config, use),
    ...missingCertificates(config),
    ...acmeProblems(config),
    ...callOutProblems(config),
    ...deviceCaProblems(config),
    ...accessProblems(config.acl, []),
    ...authenticationProblems(config, given, use),
    ...rangeProblems(config),
    ...durabilityProblems(config),
    ...queueFilterProblems(config),
    ...tenantProblems(config),
    ...destinationProblems(config),
    ...clusterProblems(config),
  ];
}

/** The part of {@link ruleProblems} that is about authentication, TLS and proxies. */
export function securityProblems(config: Config): Problem[] {
  const { http } = config.listeners;
  return [
    ...authenticatorProblems(config),
    ...clientListeners(config.listeners).flatMap(singleProblems),
    ...httpProblems(http),
  ];
}

function httpProblems(http: Config["listeners"]["http"]): Problem[] {
  if (http === null) return [];
  const ofTls = http.tls === null ? [] : certificateProblems(http.tls, ["listeners", "http", "tls"]);
  return [...httpProxyProblems(http), ...ofTls];
}

function tenantProblems({ tenants }: Config): Problem[] {
  const invalid = Object.keys(tenants).filter((name) => !isTenantName(name));
  return invalid.map((name) => ({ path: ["tenants", name], message: `expected a name of ${tenantNameRule}` }));
}

function queueFilterProblems(config: Config): Problem[] {
  const message = "expected a filter of the topics that clients publish to, such as sensors/#";
  const check = (filter: string, ...path: string[]): Problem[] =>
    isTopicFilter(filter) && !/^\$(?:share|stream|queue)\//.test(filter) ? [] : [{ path, message }];
  return [
    ...config.newest_value_only.flatMap((filter, index) => check(filter, "newest_value_only", String(index))),
    ...config.when_queue_full_by_topic.flatMap(({ filter }, index) =>
      check(filter, "when_queue_full_by_topic", String(index), "filter"),
    ),
    ...config.message_expiry.flatMap(({ filter }, index) => check(filter, "message_expiry", String(index), "filter")),
  ];
}

function listenerProblems({ listeners }: Config, use: ConfigUse): Problem[] {
  const all = clientListeners(listeners);
  if (all.length === 0 && use === "command") {
    const message = "all MQTT listeners are off; expected at least one of mqtt, mqtts, ws, wss";
    return [{ path: ["listeners"], message }];
  }
  const problems = [...all.flatMap(singleProblems), ...httpProblems(listeners.http)];
  for (const [index, { settings, path }] of all.entries()) {
    const { addr } = settings;
    // Port 0 picks a free port, so it cannot conflict.
    if (addr.endsWith(":0")) continue;
    const first = all.findIndex(({ settings: other }) => other.addr === addr && other.interface === settings.interface);
    if (first === index) continue;
    problems.push({ path: [...path, "addr"], message: `${addr} is the address of another listener` });
  }
  for (const [index, { name, path }] of all.entries()) {
    const first = all.findIndex((other) => other.name === name);
    if (first === index) continue;
    problems.push({
      path: [...path, "name"],
      message: `"${name}" is the name of another listener; expected a unique name`,
    });
  }
  return problems;
}

function singleProblems(listener: ClientListener): Problem[] {
  const problems: Problem[] = [];
  const refuse = (key: string, message: string): void => void problems.push({ path: [...listener.path, key], message });
  const { settings } = listener;
  const unix = settings.addr.startsWith("unix:");
  if (unix && settings.reuse_port) refuse("reuse_port", "expected false: a Unix socket has no port");
  if (!unix && settings.unix_mode !== null) refuse("unix_mode", "expected null: addr is not a Unix socket");
  if (unix && settings.interface !== null) refuse("interface", "expected null: addr is a Unix socket");
  if (settings.acl !== null) problems.push(...accessProblems(settings.acl, listener.path));
  const proxied = settings.proxy_mode !== null || ("proxy" in settings && settings.proxy);
  if (settings.trusted_proxies !== null && !proxied && !("path" in settings)) {
    refuse("trusted_proxies", "expected null: it has no effect without proxy_mode");
  }
  const verifies = "verify_peer" in settings && settings.verify_peer;
  if (settings.tenant_from_certificate !== null && !verifies && settings.proxy_mode !== "TlsTermination") {
    refuse("tenant_from_certificate", "expected null: this listener does not verify client certificates");
  }
  if ("tenant_issuers" in settings && settings.tenant_issuers !== null) {
    if (settings.tenant_from_certificate === null || !verifies || settings.proxy_mode === "TlsTermination") {
      refuse("tenant_issuers", "needs tenant_from_certificate and verify_peer, without TLS termination by a proxy");
    } else if (Object.keys(settings.tenant_issuers).some((name) => name !== "*" && !isTenantName(name))) {
      refuse("tenant_issuers", `expected the key "*", or names of ${tenantNameRule}`);
    }
  }
  if (settings.use_identity_as_username === "psk") {
    const hasKeys = "psk_file" in settings && settings.psk_file !== null;
    if (!hasKeys) refuse("use_identity_as_username", "psk needs a TLS listener with psk_file");
  } else if ("psk_file" in settings && settings.psk_file !== null && settings.use_identity_as_username !== null) {
    refuse("use_identity_as_username", "expected psk or null, because psk_file is set");
  } else if (settings.use_identity_as_username !== null && !verifies && settings.proxy_mode !== "TlsTermination") {
    const reason = "this listener does not verify client certificates (verify_peer, or proxy_mode TlsTermination)";
    refuse("use_identity_as_username", `expected null: ${reason}`);
  }
  if (!("verify_peer" in settings)) return problems;
  if (settings.crl_check === "leaf" && settings.crl_file === null) refuse("crl_check", "leaf needs crl_file");
  if (settings.identity_format === "mosquitto" && !/^[cd]n$/.test(settings.use_identity_as_username ?? "")) {
    refuse("identity_format", "mosquitto needs use_identity_as_username cn or dn");
  }
  return [...problems, ...keyProblems(settings, listener.path), ...certificateProblems(settings, listener.path)];
}

/**
 * A listener has either certificates or pre-shared keys. With both, a TLS 1.3 client could name an identity and then
 * finish a certificate handshake without proving that it has the key.
 */
function keyProblems(settings: TlsListenerConfig, path: readonly string[]): Problem[] {
  const problem = (key: string, message: string): Problem => ({ path: [...path, key], message });
  if (settings.psk_file === null) {
    return settings.psk_hint === null ? [] : [problem("psk_hint", "expected null: it has no effect without psk_file")];
  }
  const isSet = {
    cert_file: settings.cert_file !== "",
    key_file: settings.key_file !== "",
    certificates: settings.certificates.length > 0,
    verify_peer: settings.verify_peer,
  };
  return Object.entries(isSet)
    .filter(([, value]) => value)
    .map(([key]) => problem(key, "not allowed with psk_file; use a second listener for certificates"));
}

/** With `acme`, a listener may omit its certificate and its key, but not only one of them. */
function missingCertificates({ listeners, acme }: Config): Problem[] {
  const missingIn = (settings: CertificateConfig, path: readonly string[], message: string): Problem[] => {
    const missing = (["key_file", "cert_file"] as const).filter((key) => settings[key] === "");
    return acme !== null && missing.length === 2 ? [] : missing.map((key) => ({ path: [...path, key], message }));
  };
  const ofClients = clientListeners(listeners).flatMap(({ settings, path }) => {
    if (!("psk_file" in settings) || settings.psk_file !== null) return [];
    return missingIn(settings, path, "missing; expected a file (or psk_file, for pre-shared keys)");
  });
  const tls = listeners.http?.tls ?? null;
  const message = "missing; expected a file (or acme, for an automatic certificate)";
  return tls === null ? ofClients : [...ofClients, ...missingIn(tls, ["listeners", "http", "tls"], message)];
}

function certificateProblems(settings: CertificateConfig, path: readonly string[]): Problem[] {
  const problems: Problem[] = [];
  const refuse = (key: string, message: string): void => void problems.push({ path: [...path, key], message });
  if (settings.verify_peer) {
    if (settings.ca_file === null) refuse("ca_file", "expected a file, because verify_peer is true");
    return problems;
  }
  if (settings.fail_if_no_peer_cert) refuse("fail_if_no_peer_cert", "expected false, because verify_peer is false");
  for (const key of ["crl_file", "revoked_file"] as const)
    if (settings[key] !== null) refuse(key, "expected null, because verify_peer is false");
  return problems;
}

function accessProblems(acl: RulesConfig, path: readonly string[]): Problem[] {
  if (acl.format !== "mosquitto" || acl.default !== "allow") return [];
  return [
    { path: [...path, "acl", "default"], message: 'expected "deny": that is what a file in mosquitto\'s format means' },
  ];
}

function authenticationProblems(config: Config, given: unknown, use: ConfigUse): Problem[] {
  // The broker checks at startup that one of the hooks authenticates.
  const mayHaveHook = use === "embedded" || config.hooks.length > 0 || config.plugins.length > 0;
  if (config.auth.enable && !mayHaveHook && namedAuthenticators(config).length === 0) {
    const message = "expected a file, because auth.enable is true (or set auth.enable: false to let everyone connect)";
    return [{ path: ["auth", "password_file"], message }];
  }
  const problems = authenticatorProblems(config);
  if (problems.length > 0 || valueAt(given, ["auth", "enable"]) !== undefined) return problems;
  const open = clientListeners(config.listeners).find((listener) => !isLocalListener(listener));
  if (open === undefined) return [];
  const message =
    `missing, and ${dotted(open.path)} can be reached from other machines: expected true (with auth.password_file), ` +
    "or false to let everyone connect";
  return [{ path: ["auth", "enable"], message }];
}

function isLocalListener({ settings }: ClientListener): boolean {
  const address = parseListenerAddress(settings.addr);
  return address === null || isLocal(address);
}

function rangeProblems(config: Config): Problem[] {
  const problems: Problem[] = [];
  if (config.min_keep_alive > config.max_keep_alive) {
    const message = `expected at most max_keep_alive (${config.max_keep_alive}), got ${config.min_keep_alive}`;
    problems.push({ path: ["min_keep_alive"], message });
  }
  if (config.max_output_bytes_hard < config.max_output_bytes_per_connection) {
    const floor = config.max_output_bytes_per_connection;
    const message = `expected at least max_output_bytes_per_connection (${floor}), got ${config.max_output_bytes_hard}`;
    problems.push({ path: ["max_output_bytes_hard"], message });
  }
  if (config.ban_seconds_max < config.ban_seconds) {
    const message = `expected at least ban_seconds (${config.ban_seconds}), got ${config.ban_seconds_max}`;
    problems.push({ path: ["ban_seconds_max"], message });
  }
  if (Object.keys(config.otlp_headers ?? {}).some((name) => !/^(?!content-(?:type|length)$)[\w.-]+$/i.test(name))) {
    const message = "expected header names of letters, digits and dashes, other than Content-Type and Content-Length";
    problems.push({ path: ["otlp_headers"], message });
  }
  const { log_to } = config;
  if (log_to.startsWith("syslog://") && (!URL.canParse(log_to) || new URL(log_to).port === "0")) {
    problems.push({ path: ["log_to"], message: "expected a host and a port from 1 to 65535" });
  }
  return problems;
}
