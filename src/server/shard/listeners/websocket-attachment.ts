// The embedding API for serving MQTT over WebSocket on the application's own HTTP server.

import type { IncomingMessage, Server } from "node:http";
import type { Duplex } from "node:stream";
import { AkasaError } from "../../../foundation/base/mod.ts";
import {
  type ClientListener,
  clientListeners,
  type Config,
  createConfig,
  type WebSocketListenerConfig,
} from "../../../foundation/config/mod.ts";

/** The keys of a `ws` listener that concern the listening socket, which belongs to the application. */
const socketKeys = [
  "addr",
  "reuse_port",
  "unix_mode",
  "interface",
  "proxy_mode",
  "use_identity_as_username",
  "tenant_from_certificate",
] as const;

type OwnSettings = Omit<WebSocketListenerConfig, (typeof socketKeys)[number]>;

/** The keys of a `ws` listener, except for its address, the PROXY protocol and client certificates. */
export type WebSocketSettings = Partial<Omit<OwnSettings, "limits" | "acl">> & {
  readonly limits?: Partial<OwnSettings["limits"]>;
  readonly acl?: Partial<NonNullable<OwnSettings["acl"]>> | null;
};

/** A server that emits `upgrade`, such as a server of node:http or node:https. */
export type UpgradeServer = Pick<Server, "address"> & NodeJS.EventEmitter;

/** A WebSocket listener on the application's HTTP server. */
export interface WebSocketAttachment extends Disposable {
  /** Name of the listener in logs, statistics and access rules. */
  readonly name: string;
  /** Takes over a request from the server's `upgrade` event, whatever its path. */
  readonly handleUpgrade: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
  /** Stops accepting connections. The server keeps running, and connected clients stay connected. */
  readonly detach: () => void;
}

/** An attached listener's settings, in the form of a configured listener. */
export type AttachedListener = Extract<ClientListener, { kind: "ws" }>;

/**
 * Validates and completes the settings as those of a configured `ws` listener.
 * @param names the names of the broker's other listeners
 * @throws AkasaError `config_invalid`
 */
export function attachedListenerOf(
  config: Config,
  settings: WebSocketSettings,
  names: readonly string[],
): AttachedListener {
  const foreign = socketKeys.find((key) => key in settings);
  if (foreign !== undefined) {
    throw new AkasaError("config_invalid", `${foreign}: not supported, because the application owns the server`);
  }
  let name = settings.name ?? "ws";
  if (typeof settings.name !== "string") for (let count = 2; names.includes(name); count++) name = `ws-${count}`;
  if (names.includes(name)) {
    throw new AkasaError("config_invalid", `name: "${name}" is the name of another listener; expected a unique name`);
  }
  const { auth, authenticators, sasl_mechanisms, scram_users } = config;
  // The other paths belong to the application.
  const path = settings.path ?? "/mqtt";
  const ws = { ...settings, name, path, addr: "127.0.0.1:0" } as WebSocketListenerConfig;
  const checked = createConfig({ auth, authenticators, sasl_mechanisms, scram_users, listeners: { mqtt: null, ws } });
  return clientListeners(checked.listeners)[0] as AttachedListener;
}

/** Stands in for `attachWebSocket` where the shards run in threads, to which Node.js cannot pass a socket. */
export function noAttachment(): Promise<never> {
  const message = "attachWebSocket needs a standalone broker with shards: 1; configure a ws listener instead";
  return Promise.reject(new AkasaError("usage", message));
}
