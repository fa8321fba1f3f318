// The connection options of `akasa pub` and `akasa sub`, and their mapping to MQTT.js options.

import { Command, InvalidArgumentError, Option } from "commander";
import type { IClientOptions } from "mqtt";

import { readPemFile } from "../../foundation/base/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { type GivenProperties, givenProperties } from "./mqtt-properties.ts";
import { CommandError } from "./report-error.ts";
import { quantityOption } from "./quantity.ts";

/** The options that `pub` and `sub` share, named as in mosquitto_pub and mosquitto_sub. */
export interface ClientOptions {
  readonly host: string;
  /** Default: 1883, or 8883 with TLS. */
  readonly port?: number;
  readonly unix?: string;
  readonly url?: BrokerUrl;
  readonly id?: string;
  readonly idPrefix?: string;
  readonly username?: string;
  readonly password?: string;
  readonly protocolVersion: ProtocolName;
  readonly qos: 0 | 1 | 2;
  readonly keepalive: number;
  /** The session outlives the connection. */
  readonly disableCleanSession?: boolean;
  readonly sessionExpiryInterval?: number;
  readonly cafile?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecure?: boolean;
  readonly tlsUseOsCerts?: boolean;
  readonly tlsVersion?: "tlsv1.2" | "tlsv1.3";
  readonly tlsAlpn?: string;
  readonly willTopic?: string;
  readonly willPayload: string;
  readonly willQos: 0 | 1 | 2;
  readonly willRetain?: boolean;
  /** The arguments of all -D options, concatenated. */
  readonly property?: readonly string[];
  readonly bindAddress?: string;
  readonly nodelay?: boolean;
  readonly debug?: boolean;
  readonly quiet?: boolean;
}

type ProtocolName = "3.1" | "3.1.1" | "5";

/** The parts of a URL such as `mqtts://ann:secret@example.org/greetings/all`. */
export interface BrokerUrl {
  readonly protocol: "mqtt" | "mqtts" | "ws" | "wss";
  readonly host: string;
  readonly port?: number;
  readonly username?: string;
  readonly password?: string;
  readonly topic: string;
}

/** Adds the options that `pub` and `sub` share. */
export function addClientOptions(command: Command): Command {
  return command
    .option("-h, --host <host>", "the broker's host", hostName, "127.0.0.1")
    .option("-p, --port <port>", "the broker's port (default: 1883, with TLS 8883)", portNumber)
    .option("--unix <path>", "connect to a Unix socket instead")
    .option(
      "-L, --url <url>",
      "connection URL: mqtt(s)://[user[:password]@]host[:port]/topic; also ws and wss",
      brokerUrl,
    )
    .option("-q, --qos <qos>", "0: at most once, 1: at least once, 2: exactly once", qosNumber, 0)
    .option("-i, --id <id>", "client identifier (default: a random one)")
    .option("-I, --id-prefix <prefix>", "client identifier prefix; the process ID is appended")
    .option("-u, --username <name>", "user name")
    .option("-P, --password <password>", "password (other users of this machine may see it while the command runs)")
    .option("-k, --keepalive <seconds>", "Keep Alive interval", quantityOption("seconds", 0, 0xffff_ffff), 60)
    .option("-c, --disable-clean-session", "keep the session when the connection ends (needs -i)")
    .option(
      "-x, --session-expiry-interval <seconds>",
      "session expiry interval (MQTT 5; default with -c: never expires)",
      quantityOption("seconds", 0, 0xffff_ffff),
    )
    .option("--cafile <file>", "use TLS with the CA certificates in this PEM file")
    .option("--tls-use-os-certs", "use TLS with the CA certificates of the system")
    .option("--cert <file>", "certificate of the client (PEM)")
    .option("--key <file>", "private key of the client (PEM)")
    .option("--insecure", "accept a certificate for another host name; for tests only")
    .addOption(new Option("--tls-version <version>", "the only accepted TLS version").choices(["tlsv1.2", "tlsv1.3"]))
    .option("--tls-alpn <protocol>", "ALPN protocol to request")
    .option("--will-topic <topic>", "topic of the will message")
    .option("--will-payload <text>", "payload of the will message", "")
    .option("--will-qos <qos>", "its QoS", qosNumber, 0)
    .option("--will-retain", "retain the will message")
    .option(
      "-D, --property <words...>",
      "MQTT 5 property: packet, name, value, such as publish content-type text/plain; may be repeated",
    )
    .option("-A, --bind-address <address>", "local address to connect from")
    .option("--nodelay", "disable Nagle's algorithm (TCP_NODELAY)")
    .option("-d, --debug", "log sent and received packets to standard error")
    .option("--quiet", "do not print errors; only set the exit code")
    .addOption(
      new Option("-V, --protocol-version <version>", "MQTT version: 3.1, 3.1.1 or 5")
        .argParser(protocolName)
        .default("5"),
    );
}

/** Adds only the options of {@link addClientOptions} for the address, the login and TLS. */
export function addConnectionOptions(command: Command): Command {
  const wanted = /^(?:host|port|unix|url|id|id-prefix|username|password|keepalive|cafile|cert|key|insecure|tls-.*)$/;
  for (const option of addClientOptions(new Command()).options)
    if (wanted.test(option.name())) command.addOption(option);
  return command;
}

/** Builds the options for the client library. */
export function librarySettings(options: ClientOptions): IClientOptions {
  const { url, willTopic } = options;
  const username = options.username ?? url?.username;
  const password = options.password ?? url?.password;
  if (password !== undefined && username === undefined) {
    throw new CommandError(ExitCode.usage, "-P needs -u: a password without a user name is not sent");
  }
  const { connect, will: willProperties } = propertiesOf(options);
  const session = sessionSettings(options);
  const will = {
    ...(willProperties === undefined ? {} : { properties: willProperties }),
    topic: willTopic ?? "",
    payload: Buffer.from(options.willPayload),
    qos: options.willQos,
    retain: options.willRetain === true,
  };
  return {
    ...addressOf(options),
    ...tlsSettings(options),
    ...protocolOf(options.protocolVersion),
    ...(username === undefined ? {} : { username }),
    ...(password === undefined ? {} : { password }),
    ...(willTopic === undefined ? {} : { will }),
    clientId: clientIdOf(options),
    keepalive: options.keepalive,
    ...session,
    ...(connect === undefined ? {} : { properties: { ...session.properties, ...connect } }),
    reconnectPeriod: 0,
    connectTimeout: 10_000,
  };
}

/**
 * Parses the MQTT 5 properties from the -D options.
 * @throws CommandError
 */
export function propertiesOf({ property = [], protocolVersion }: ClientOptions): GivenProperties {
  if (property.length > 0 && protocolVersion !== "5") {
    throw new CommandError(ExitCode.usage, "-D needs MQTT 5: older versions have no properties");
  }
  return givenProperties(property);
}

/** The broker's address, for messages. */
export function brokerName(options: ClientOptions): string {
  if (options.unix !== undefined) return options.unix;
  const { host, port } = addressOf(options);
  return `${host}:${port}`;
}

function addressOf(options: ClientOptions): Pick<IClientOptions, "protocol" | "host" | "port" | "path" | "unixSocket"> {
  const { url, unix } = options;
  if (unix !== undefined) return { protocol: "mqtt", unixSocket: true, path: unix };
  const secure = usesTls(options);
  const protocol = url?.protocol ?? (secure ? "mqtts" : "mqtt");
  const defaultPort = { mqtt: 1883, mqtts: 8883, ws: 80, wss: 443 }[protocol];
  const port = options.port ?? url?.port ?? defaultPort;
  return { protocol, host: url?.host ?? options.host, port, ...(protocol.startsWith("ws") ? { path: "/mqtt" } : {}) };
}

function usesTls({ url, cafile, tlsUseOsCerts, cert }: ClientOptions): boolean {
  if (url !== undefined) return url.protocol === "mqtts" || url.protocol === "wss";
  return cafile !== undefined || tlsUseOsCerts === true || cert !== undefined;
}

function tlsSettings(options: ClientOptions): IClientOptions {
  const { cafile, cert, key, insecure, tlsVersion, tlsAlpn, tlsUseOsCerts } = options;
  if (!usesTls(options) || options.unix !== undefined) {
    if ((cafile ?? cert ?? key ?? tlsVersion ?? tlsAlpn ?? tlsUseOsCerts) !== undefined) {
      process.stderr.write("akasa: warning: the TLS options have no effect; this connection is not encrypted\n");
    }
    return {};
  }
  const version = tlsVersion === undefined ? undefined : tlsVersion === "tlsv1.3" ? "TLSv1.3" : "TLSv1.2";
  return {
    ...(cafile === undefined ? {} : { ca: readPemFile(cafile) }),
    ...(cert === undefined ? {} : { cert: readPemFile(cert), key: readPemFile(key ?? cert) }),
    ...(version === undefined ? {} : { minVersion: version, maxVersion: version }),
    ...(tlsAlpn === undefined ? {} : { ALPNProtocols: [tlsAlpn] }),
    // As in mosquitto, the certificate chain is still verified.
    ...(insecure === true ? { checkServerIdentity: () => undefined } : {}),
  };
}

function clientIdOf({ id, idPrefix, disableCleanSession }: ClientOptions): string {
  if (id === undefined && disableCleanSession === true) {
    throw new CommandError(ExitCode.usage, "-c needs -i: a persistent session requires a fixed client identifier");
  }
  if (id !== undefined) return id;
  return idPrefix === undefined ? `akasa-${crypto.randomUUID().slice(0, 13)}` : `${idPrefix}${process.pid}`;
}

function sessionSettings(options: ClientOptions): Pick<IClientOptions, "clean" | "properties"> {
  const clean = options.disableCleanSession !== true;
  const { protocolVersion, sessionExpiryInterval = clean ? 0 : 0xffff_ffff } = options;
  if (protocolVersion !== "5" || sessionExpiryInterval === 0) return { clean };
  return { clean, properties: { sessionExpiryInterval } };
}

function protocolOf(version: ProtocolName): Pick<IClientOptions, "protocolId" | "protocolVersion"> {
  switch (version) {
    case "3.1":
      return { protocolId: "MQIsdp", protocolVersion: 3 };
    case "3.1.1":
      return { protocolId: "MQTT", protocolVersion: 4 };
    case "5":
      return { protocolId: "MQTT", protocolVersion: 5 };
  }
}

/** Also accepts mosquitto's spellings, such as `mqttv311` and `311`. */
function protocolName(text: string): ProtocolName {
  const digits = text
    .toLowerCase()
    .replace(/^mqttv/, "")
    .replaceAll(".", "");
  if (digits === "31") return "3.1";
  if (digits === "311") return "3.1.1";
  if (digits === "5" || digits === "50") return "5";
  throw new InvalidArgumentError("Expected 3.1, 3.1.1 or 5.");
}

function hostName(text: string): string {
  if (!text.includes("/") && !/^[^:]*:\d*$/.test(text)) return text;
  throw new InvalidArgumentError("Expected a host name or address without a port; use -p for the port.");
}

function portNumber(text: string): number {
  const port = Number(text);
  if (Number.isInteger(port) && port >= 1 && port <= 65535) return port;
  throw new InvalidArgumentError("Expected a port from 1 to 65535.");
}

function qosNumber(text: string): number {
  if (["0", "1", "2"].includes(text)) return Number(text);
  throw new InvalidArgumentError("Expected 0, 1 or 2.");
}

function brokerUrl(text: string): BrokerUrl {
  const url = URL.parse(text);
  const protocol = url?.protocol.slice(0, -1);
  if (url === null || (protocol !== "mqtt" && protocol !== "mqtts" && protocol !== "ws" && protocol !== "wss")) {
    throw new InvalidArgumentError("Expected mqtt://, mqtts://, ws:// or wss://, and a host.");
  }
  return {
    protocol,
    host: url.hostname.replace(/^\[|\]$/g, ""),
    ...(url.port === "" ? {} : { port: Number(url.port) }),
    ...(url.username === "" ? {} : { username: decoded(url.username) }),
    ...(url.password === "" ? {} : { password: decoded(url.password) }),
    // `url.pathname` would treat a # in a topic filter as the start of the fragment.
    topic: decoded(/^\w+:\/\/[^/]*\/(.*)$/s.exec(text)?.[1] ?? ""),
  };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // Invalid percent-encoding.
    throw new InvalidArgumentError("Encode % in a URL as %25.");
  }
}
