// The MQTT connection of `akasa pub` and `akasa sub`: connect, disconnect and error reporting.

import { createConnection } from "node:net";
import type * as Library from "mqtt";
import type { IClientOptions, IDisconnectPacket, MqttClient } from "mqtt";

import { AkasaError } from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { brokerName, type ClientOptions, librarySettings, propertiesOf } from "./client-options.ts";
import { logPackets } from "./output/packet-lines.ts";
import { declineAll, declined, handleMessages, type MessageHandler } from "./received-messages.ts";
import { exitCodeOf, SilentError } from "./report-error.ts";

/**
 * Connects as an MQTT client.
 *
 * @throws AkasaError `broker_unreachable` if the broker is unreachable or refuses the connection.
 */
export async function connectClient(options: ClientOptions, handle: MessageHandler = declineAll): Promise<MqttClient> {
  const settings = librarySettings(options);
  // Loaded only here: the client library is large, and no other command needs it.
  const mqtt = await import("mqtt");
  const client = connectFrom(mqtt, settings, options.bindAddress);
  handleMessages(client, handle);
  if (options.debug === true) logPackets(client, (line) => void process.stderr.write(`${line}\n`));
  if (options.nodelay === true) client.on("connect", () => disableNagle(client));
  const { promise: connected, resolve } = Promise.withResolvers<void>();
  client.once("connect", () => resolve());
  // The library's promise never settles if the broker closes without a CONNACK.
  await Promise.race([connected, connectionEnd(client, options)]);
  return client;
}

/** The library passes the local address on for TLS and WebSocket, but not for plain TCP. */
function connectFrom(mqtt: typeof Library, settings: IClientOptions, localAddress?: string): MqttClient {
  const { host, port, protocol, unixSocket } = settings;
  if (localAddress === undefined || unixSocket === true) return mqtt.connect(settings);
  if (protocol === "mqtt" && host !== undefined && port !== undefined) {
    return new mqtt.MqttClient(() => createConnection({ host, port, localAddress }), settings);
  }
  return mqtt.connect({ ...settings, localAddress, wsOptions: { localAddress } } as IClientOptions);
}

function disableNagle({ stream }: MqttClient): void {
  if ("setNoDelay" in stream && typeof stream.setNoDelay === "function") stream.setNoDelay(true);
}

/** Disconnects cleanly. */
export async function disconnect(client: MqttClient, options: ClientOptions): Promise<void> {
  const { disconnect: properties } = propertiesOf(options);
  await client.endAsync(false, properties === undefined ? {} : { properties });
}

/** Runs a command. With --quiet, only the exit code reports a failure. */
export async function unlessQuiet({ quiet }: ClientOptions, run: () => Promise<void>): Promise<void> {
  try {
    await run();
  } catch (error) {
    throw quiet === true ? new SilentError(exitCodeOf(error)) : error;
  }
}

const closedWithoutConnack =
  "the connection was closed without a CONNACK: the broker is unavailable or at a limit (see its log), " +
  "or this listener is for TLS, WebSocket or a proxy, or it requires a client certificate";

/** Rejects when the connection ends, with the reason that the broker gave. */
export function connectionEnd(client: MqttClient, options: ClientOptions): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  client.on("error", (error) => {
    if (error !== declined) reject(unreachable(options, error));
  });
  let end = client.connected ? "the connection has ended" : closedWithoutConnack;
  client.on("disconnect", (packet) => {
    end = disconnectText(packet);
  });
  client.on("close", () => reject(unreachable(options, new Error(end))));
  return promise;
}

/** Describes the broker's DISCONNECT. */
export function disconnectText({ reasonCode = 0, properties }: IDisconnectPacket): string {
  const reason = properties?.reasonString ?? `reason code 0x${reasonCode.toString(16).padStart(2, "0")}`;
  return `the broker ended the connection: ${reason}`;
}

/** Delay between reconnect attempts. */
export const reconnectMilliseconds = 1000;

/** The CONNACK codes of a broker that may accept the client later. 3 is "Server unavailable" before MQTT 5.0. */
const temporaryCodes: ReadonlySet<number> = new Set([
  3,
  ReasonCode.unspecifiedError,
  ReasonCode.implementationSpecificError,
  ReasonCode.serverUnavailable,
  ReasonCode.serverBusy,
  ReasonCode.quotaExceeded,
  ReasonCode.useAnotherServer,
  ReasonCode.connectionRateExceeded,
]);

/** Makes a connected client reconnect after every outage. Rejects when the broker refuses it permanently. */
export function keepReconnecting(client: MqttClient, options: ClientOptions): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  client.options.reconnectPeriod = reconnectMilliseconds;
  client.options.reconnectOnConnackError = true;
  reportReconnects(client, options);
  client.on("error", (error) => {
    const code = "code" in error ? error.code : null;
    if (typeof code === "number" && !temporaryCodes.has(code)) reject(unreachable(options, error));
  });
  return promise;
}

/** Reports disconnects and reconnects on standard error. */
function reportReconnects(client: MqttClient, options: ClientOptions): void {
  if (options.quiet === true) return;
  let reason = "";
  let isOffline = false;
  const report = (text: string): void => void process.stderr.write(`akasa: ${brokerName(options)}: ${text}\n`);
  client.on("disconnect", ({ properties }) => {
    reason = properties?.reasonString ?? "";
  });
  // Each failed attempt emits an error. Report only the first per outage.
  client.on("error", (error) => {
    if (error !== declined) reason = describe(error);
  });
  client.on("close", () => {
    if (!isOffline && !client.disconnecting) report(`the connection has ended${reason && `: ${reason}`}; reconnecting`);
    isOffline = true;
  });
  client.on("connect", () => {
    if (isOffline) report("reconnected");
    isOffline = false;
    reason = "";
  });
}

/** The error for a failed connection, with the broker's address and the cause. */
export function unreachable(options: ClientOptions, error: unknown): AkasaError {
  const reason = error instanceof Error ? describe(error) : String(error);
  return new AkasaError("broker_unreachable", `${brokerName(options)}: ${reason}`, { cause: error });
}

function describe(error: Error): string {
  if ("code" in error && error.code === "ECONNREFUSED") return "no broker listens there (connection refused)";
  if ("code" in error && error.code === "ENOTFOUND") return "there is no such host";
  // OpenSSL's message is full of codes and source paths, so use only its reason.
  if ("reason" in error && typeof error.reason === "string") {
    const wantsCertificate = error.reason.endsWith("alert certificate required");
    return wantsCertificate ? "the broker requires a client certificate (--cert and --key)" : `TLS: ${error.reason}`;
  }
  if (error.message.includes("before secure TLS connection")) return `${error.message}; check that the port uses TLS`;
  if (error.message.startsWith("Invalid header flag")) return "the response is not MQTT; check the port";
  return error.message === "" && "code" in error ? String(error.code) : error.message;
}
