/** Translates the address, mount point, client identifier options and limits of listeners. */
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { basename, join } from "node:path";

import type { Keys } from "./conversion.ts";
import type { Findings } from "./findings.ts";
import { type ListenerConversion, tlsKeys } from "./listener-tls.ts";
import { isTrue } from "./read-conf.ts";
import { type Listener, type Sections, securityLine } from "./sections.ts";

/** The kinds of listeners in Akasa's configuration. */
export type ListenerKind = "mqtt" | "mqtts" | "ws" | "wss";

export function kindOf({ options }: Listener): ListenerKind {
  const isWebSocket = options.value("protocol")?.toLowerCase() === "websockets";
  // A TLS-PSK listener must not become a plain-text listener, even if the user enables it by hand.
  if (options.line("certfile", "psk_hint") === undefined) return isWebSocket ? "ws" : "mqtt";
  return isWebSocket ? "wss" : "mqtts";
}

/**
 * Akasa's `[::]` accepts IPv4 as well, and mosquitto's does not. Merges an IPv6 listener with an identical IPv4
 * listener on the same port, and reports all other IPv6-only listeners.
 */
export function mergeDualStack(listeners: readonly Listener[], findings: Findings): Listener[] {
  const settings = ({ port, options }: Listener): string =>
    JSON.stringify([
      port,
      options.lines
        .filter(({ name }) => !/^(listener|port|bind_address|socket_domain)$/.test(name))
        .map(({ name, value }) => [name, value]),
    ]);
  const merged = new Set<Listener>();
  for (const listener of listeners.filter((one) => wildcardFamily(one) === "ipv6")) {
    const twin = listeners.find((other) => wildcardFamily(other) === "ipv4" && settings(other) === settings(listener));
    // Two plugins with the same path may have different options.
    if (twin !== undefined && twin.options.line("plugin", "auth_plugin") === undefined) merged.add(twin);
    else findings.restrict(listener.line, "IPv4 clients could connect too; set addr to one IPv6 address", [listener]);
  }
  return listeners.filter((listener) => !merged.has(listener));
}

/** The IP version of a listener on all addresses of that version only. */
function wildcardFamily({ address, options }: Listener): string | undefined {
  if (address === "") return options.value("socket_domain")?.toLowerCase();
  if (address === "0.0.0.0") return "ipv4";
  return /^\[?[0:]*:[0:]*\]?$/.test(address) ? "ipv6" : undefined;
}

/** Returns the keys of a listener, except for authentication. */
export function listenerKeys(listener: Listener, conversion: ListenerConversion): Keys {
  const { sections, findings } = conversion;
  const { options } = listener;
  const keys: Keys = {
    addr: addressOf(listener, conversion),
    ...interfaceKeys(listener, findings),
    ...tlsKeys(listener, conversion),
    ...clientIdKeys(listener, sections),
    ...mountKeys(listener, findings),
  };
  const connectionsMax = Number(options.value("max_connections"));
  const qosMax = [0, 1].find((qos) => options.value("max_qos", "maximum_qos") === String(qos));
  const limits = {
    ...(connectionsMax > 0 ? { max_connections: Math.min(10_000_000, Math.trunc(connectionsMax)) } : {}),
    ...(qosMax === undefined ? {} : { max_qos: qosMax }),
    ...("mount_point" in keys ? { shared_subscription_available: false } : {}),
  };
  const versions = [3, 4, 5].filter((one) => options.value("accept_protocol_versions")?.includes(String(one)));
  if (versions.length > 0) keys["protocol_versions"] = versions;
  if (Object.keys(limits).length > 0) keys["limits"] = limits;
  const proxy = options.line("enable_proxy_protocol");
  if (proxy !== undefined) {
    keys["proxy_mode"] = "Normal";
    findings.note(proxy, "list the proxies in trusted_proxies, unless they run on this machine");
  }
  const origins = options.lines.filter(({ name }) => name === "websockets_origin").map(({ value }) => value);
  if (kindOf(listener).startsWith("ws") && origins.length > 0) keys["allowed_origins"] = origins;
  return keys;
}

/** Returns the keys for limits that mosquitto has per listener and Akasa has globally. */
export function sharedLimitKeys(listeners: readonly Listener[]): Keys {
  const aliases = listeners
    .map(({ options }) => Number(options.value("max_topic_alias") ?? 10))
    .filter((count) => Number.isInteger(count) && count >= 0);
  return aliases.length > 0 ? { topic_alias_max: Math.min(65_535, ...aliases) } : {};
}

/** The name of a network interface in place of a listener's host, as libwebsockets and some builds accept it. */
function interfaceAsHost({ address, port }: Listener): string | null {
  return port !== 0 && Object.hasOwn(networkInterfaces(), address) ? address : null;
}

function interfaceKeys(listener: Listener, findings: Findings): Keys {
  const { options, port } = listener;
  const line = options.line("bind_interface");
  const host = interfaceAsHost(listener);
  if (host !== null && line !== undefined && line.value.toLowerCase() !== host.toLowerCase()) {
    findings.reject(line, "the listener names another interface", listener);
  }
  if (host !== null) return { interface: host };
  if (line === undefined || line.value === "" || port === 0) return {};
  // mosquitto ignores the case of the name.
  const name = Object.keys(networkInterfaces()).find((own) => own.toLowerCase() === line.value.toLowerCase());
  if (name === undefined) findings.note(line, "this machine has no such interface; Akasa will not start without it");
  return { interface: name ?? line.value };
}

function mountKeys(listener: Listener, findings: Findings): Keys {
  const line = listener.options.line("mount_point");
  if (line === undefined || line.value === "") return {};
  const remedy = "remove shared_subscription_available from the listener to use them";
  findings.note(line, `shared subscriptions are refused, where mosquitto sends them no messages; ${remedy}`);
  if (!line.value.endsWith("/"))
    findings.note(line, "it does not end in /, so filters that begin with # or + are refused");
  if (/^[^$+#\p{Cc}][^+#\p{Cc}]{0,1023}$/u.test(line.value)) return { mount_point: line.value };
  const cause = "a mount point cannot begin with $ or contain wildcards";
  findings.restrict(line, `${cause}, so clients could read and write topics outside it`, [listener]);
  return {};
}

function clientIdKeys(listener: Listener, sections: Sections): Keys {
  // Despite its name, the option has one value.
  const prefix = sections.global.value("clientid_prefixes") ?? "";
  const allowsEmpty = isTrue(securityLine(sections, listener, "allow_zero_length_clientid")?.value ?? "true");
  return {
    ...(allowsEmpty ? {} : { require_client_id: true }),
    ...(prefix === "" ? {} : { client_id_prefixes: [prefix] }),
    ...(listener.options.isOn("use_username_as_clientid") ? { use_user_name_as_client_id: true } : {}),
  };
}

function addressOf(listener: Listener, { findings, socketFolder }: ListenerConversion): string {
  const { port, address, options } = listener;
  if (port === 0 && address !== "") {
    const path = socketFolder === undefined ? address : join(socketFolder, basename(address));
    if (path !== address)
      findings.note(listener.line, `the socket is now ${path}; change its clients, and see unix_mode`);
    return `unix:${path}`;
  }
  if (!(port >= 1 && port <= 65_535)) findings.reject(listener.line, "expected a port from 1 to 65535", listener);
  const domain = options.line("socket_domain");
  const isIpv4 = domain?.value.toLowerCase() === "ipv4";
  if (address === "" || interfaceAsHost(listener) !== null) return isIpv4 ? `0.0.0.0:${port}` : `[::]:${port}`;
  const host = address.replace(/^\[(.*)\]$/, "$1");
  if (domain !== undefined && host === "localhost") return isIpv4 ? `127.0.0.1:${port}` : `[::1]:${port}`;
  if (domain !== undefined && isIP(host) !== (isIpv4 ? 4 : 6)) {
    findings.restrict(domain, "the listener could use the other IP version; set addr to an IP address", [listener]);
  }
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
