/** Translates a bridge into a connection and its flows. */
import { hasOnlyHashedAuthorities, joinAuthorities } from "./authorities.ts";
import { flowsOf, overlap, type Route, routesOf } from "./bridge-routes.ts";
import { notificationKeys, sessionKeys } from "./bridge-session.ts";
import type { ConversionOptions, FlowFiles, Keys } from "./conversion.ts";
import type { Findings } from "./findings.ts";
import type { GeneratedFiles } from "./generated-files.ts";
import type { Bridge } from "./sections.ts";

/** Options that only make sense with TLS. */
const tlsOption = /^bridge_(ca(file|path)|certfile|keyfile|identity|psk|tls_version|alpn|ciphers.*)$/;

/** Converts the bridges of one configuration. */
export class BridgeConverter {
  readonly flows: FlowFiles = new Map();
  /** Client identifiers of the bridges' sessions on the local broker. */
  readonly localClients: Set<string> = new Set();
  readonly #names = new Set<string>();
  readonly #options: ConversionOptions;
  readonly #files: GeneratedFiles;
  readonly #findings: Findings;

  constructor(options: ConversionOptions, files: GeneratedFiles, findings: Findings) {
    this.#options = options;
    this.#files = files;
    this.#findings = findings;
  }

  /** Adds the files of a bridge. All global restrictions must have been reported before. */
  add(bridge: Bridge): void {
    const { options } = bridge;
    const clientId = options.value("remote_clientid", "clientid") ?? `${this.#options.hostName}.${bridge.line.value}`;
    this.localClients.add(options.value("local_clientid") ?? `local.${clientId}`);
    if (options.line("remote_clientid", "clientid") === undefined) {
      this.#findings.note(bridge.line, `the client identifier ${clientId} contains the host name of this machine`);
    }
    const urls = this.#urls(bridge);
    if (urls === null) return;
    const name = this.#uniqueName(bridge);
    const routes = this.#routes(bridge);
    const user = options.value("remote_username", "username");
    const password = options.value("remote_password", "password");
    if (password !== undefined) this.flows.set(`connections/${name}.password`, password);
    const mqtt = {
      url: urls.length === 1 ? urls[0] : urls,
      ...(options.isOn("round_robin") ? { round_robin: true } : {}),
      remote_client_id: clientId,
      ...(user === undefined ? {} : { user }),
      ...(password === undefined ? {} : { password: `\${file:connections/${name}.password}` }),
      ...this.#tls(bridge),
      ...sessionKeys(bridge, this.#findings),
      ...notificationKeys(bridge, clientId, this.#findings),
    };
    const extension = this.#findings.isEnabled(bridge) ? "yaml" : "yaml.disabled";
    this.flows.set(`connections/${name}.${extension}`, { mqtt });
    for (const [flowName, flow] of flowsOf(name, routes)) this.flows.set(`${flowName}.${extension}`, flow);
  }

  /** Two bridges with the same file name would send the topics of one to the remote broker of the other. */
  #uniqueName({ line }: Bridge): string {
    const base = line.value.replaceAll(/[^A-Za-z0-9._-]/g, "-").slice(0, 48) || "bridge";
    let name = base;
    for (let number = 2; this.#names.has(name.toLowerCase()); number++) name = `${base}.${number}`;
    this.#names.add(name.toLowerCase());
    return name;
  }

  #urls(bridge: Bridge): string[] | null {
    const { options } = bridge;
    const line = options.line("address", "addresses") ?? bridge.line;
    const usesTls =
      options.lines.some(({ name }) => tlsOption.test(name)) ||
      options.isOn("bridge_require_ocsp") ||
      !/^(false|0)$/i.test(options.value("bridge_tls_use_os_certs") ?? "false");
    const urls: string[] = [];
    for (const address of (options.value("address", "addresses") ?? "").split(/\s+/)) {
      // The last colon starts the port, also in an IPv6 address. The default port is 1883 even with TLS.
      const [, host, port = "1883"] = /^\[?([\w.-]+|[\da-f:.]+(?=\]|:\d+$))\]?(?::(\d{1,5}))?$/i.exec(address) ?? [];
      if (host === undefined) {
        this.#findings.reject(line, "expected addresses of the form host:port; no flow was written", bridge);
        return null;
      }
      if (!usesTls && port === "8883") this.#findings.note(line, "the connection uses TLS because of port 8883");
      urls.push(
        `${usesTls || port === "8883" ? "mqtts" : "mqtt"}://${host.includes(":") ? `[${host}]` : host}:${port}`,
      );
    }
    const trust = options.line("bridge_cafile", "bridge_capath", "bridge_tls_use_os_certs", "bridge_psk");
    if (usesTls && trust === undefined) {
      this.#findings.note(line, "the connection uses TLS and public CAs; without a CA option, mosquitto uses no TLS");
    }
    return urls;
  }

  #tls(bridge: Bridge): Keys {
    const { options } = bridge;
    const alpn = options.value("bridge_alpn");
    const keys = Object.entries({
      ...this.#authorities(bridge),
      system_ca: options.isOn("bridge_tls_use_os_certs") || undefined,
      cert_file: options.value("bridge_certfile"),
      key_file: options.value("bridge_keyfile"),
      alpn: alpn === undefined ? undefined : [alpn],
    }).filter(([, value]) => value !== undefined);
    return keys.length === 0 ? {} : { tls: Object.fromEntries(keys) };
  }

  /** `ca_dir` trusts every certificate in a directory, but mosquitto only those that `openssl rehash` has linked. */
  #authorities(bridge: Bridge): Keys {
    const { options } = bridge;
    const [line, file] = [options.line("bridge_capath"), options.value("bridge_cafile")];
    if (line === undefined) return { ca_file: file };
    if (hasOnlyHashedAuthorities(line.value)) return { ca_file: file, ca_dir: line.value };
    const joined = joinAuthorities(line.value, file === undefined ? [] : [file]);
    if (joined.ok) {
      const path = this.#files.add("authorities.pem", joined.pem);
      this.#findings.note(line, `the certificates were copied to ${path}`);
      return { ca_file: path };
    }
    if (file !== undefined || options.isOn("bridge_tls_use_os_certs")) {
      this.#findings.note(line, `${joined.error}; the directory is ignored`);
    } else this.#findings.restrict(line, `${joined.error}; the bridge would trust all public authorities`, [bridge]);
    return { ca_file: file };
  }

  #routes(bridge: Bridge): Route[] {
    const routes: Route[] = [];
    for (const line of bridge.options.lines.filter(({ name }) => name === "topic")) {
      const added = routesOf(line);
      if (added.length === 0) this.#findings.restrict(line, "invalid topic mapping; it has no flow", [bridge]);
      // mosquitto forwards a message once, with one mapping. Each flow forwards its own copy.
      const conflicts = (one: Route) => (other: Route) =>
        one.direction === other.direction &&
        (one.cut !== other.cut || one.prefix !== other.prefix) &&
        overlap(one.filter, other.filter);
      if (added.some((route) => routes.some(conflicts(route)))) {
        const consequence = "it overlaps a line with other prefixes, so messages would be forwarded to both topics";
        this.#findings.restrict(line, consequence, [bridge]);
      }
      const repeats = (one: Route) => (other: Route) =>
        one.direction === other.direction && one.qos !== other.qos && overlap(one.filter, other.filter);
      if (added.some((route) => routes.some(repeats(route)))) {
        this.#findings.note(line, "it overlaps a line with another QoS, so matching messages are forwarded twice");
      }
      if (added.some(({ qos }) => qos === 2)) {
        this.#findings.note(line, "delivery is at-least-once, also with QoS 2, and the bridge subscribes with QoS 1");
      }
      if (added.some(({ direction, qos }) => direction === "out" && qos > 0)) {
        this.#findings.note(bridge.line, "outgoing messages have the QoS of their topic line, even if published lower");
      }
      routes.push(...added);
    }
    return routes;
  }
}
