// MQTT over WebSocket on an HTTP server that the embedding application owns.

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { receive } from "./incoming-connection.ts";
import { type HandshakeOptions, PendingHandshakes } from "./pending-handshakes.ts";
import { pathOf, refusalText } from "./upgrade-request.ts";
import { webSocketUpgrader, type WebSocketOptions } from "./websocket-stage.ts";

/** Options of an {@link AttachedWebSocket}. */
export interface AttachOptions extends HandshakeOptions, WebSocketOptions {
  readonly path: string;
}

/** Holds the path on each `upgrade` listener of a broker. Registered, so that two copies of the package agree. */
const mqttPath = Symbol.for("akasa.webSocketPath");

/**
 * Recognizes the `upgrade` listeners of `ws` and `@fastify/websocket`, which close every upgrade that they do not know.
 * Any other listener may be the application's access check, so a listener that is not recognized is never bypassed.
 */
const librarySource = /handleUpgrade\(req, socket, head, emitConnection\)|rawRequest\[kWsHead\]/;

/** Accepts the upgrade requests for one path, and leaves all other requests to the application. */
export class AttachedWebSocket {
  readonly #server: NodeJS.EventEmitter | null;
  readonly #path: string;
  readonly #handshakes: PendingHandshakes;
  readonly #upgrade: ReturnType<typeof webSocketUpgrader>;
  readonly #serverChanges = new DisposableStack();
  #isClosed = false;

  /**
   * @param server null if the application calls {@link handleUpgrade} itself
   * @throws TypeError if the server already serves MQTT at the path
   */
  constructor(server: NodeJS.EventEmitter | null, options: AttachOptions) {
    if (server !== null && upgradePaths(server).includes(options.path)) {
      throw new TypeError(`the server already has a WebSocket listener at ${options.path}`);
    }
    this.#server = server;
    this.#path = options.path;
    this.#handshakes = new PendingHandshakes(options);
    this.#upgrade = webSocketUpgrader({ ...options, path: null });
    if (server === null) return;
    server.on("upgrade", Object.assign(this.#onUpgrade, { [mqttPath]: options.path }));
    this.#serverChanges.defer(ignoreOtherUpgrades(server));
    this.#serverChanges.defer(this.#claimPath(server));
  }

  /**
   * Hides the upgrades for the path from the listeners of {@link librarySource}. An emitter cannot stop an event.
   * @returns a function that undoes the change
   */
  #claimPath(server: { emit: (event: string | symbol, ...args: unknown[]) => boolean }): () => void {
    const { emit: before } = server;
    const emit: typeof before = (event, ...args) => {
      const upgrade = args as Parameters<AttachedWebSocket["handleUpgrade"]>;
      if (event !== "upgrade" || this.#isClosed || pathOf(upgrade[0]) !== this.#path)
        return before.call(server, event, ...args);
      for (const listener of this.#server?.rawListeners(event) ?? [])
        if (!librarySource.test(String(listener))) Reflect.apply(listener, server, args);
      return true;
    };
    server.emit = emit;
    return () => {
      if (server.emit === emit) server.emit = before;
    };
  }

  /** Completes an upgrade, whatever its path. */
  handleUpgrade(request: IncomingMessage, stream: Duplex, head: Buffer): void {
    if (this.#isClosed) return refuse(stream, 503, "the MQTT listener is closed");
    // The client may have left while the application checked its request.
    if (stream.destroyed) return;
    // node:http emits `upgrade` with the connection's socket.
    const socket = stream as Socket;
    const connection = receive(socket, this.#handshakes, typeof this.#address() === "string");
    if (connection === null || !connection.handshake.comesFrom(connection.peer.address)) return;
    const serverName = socket instanceof TLSSocket && typeof socket.servername === "string" ? socket.servername : null;
    const tls = socket instanceof TLSSocket ? { version: socket.getProtocol(), serverName } : null;
    this.#upgrade({ ...connection, peer: { ...connection.peer, tls } }, request, head);
  }

  /** Stops accepting connections. The server and the open connections are not affected. */
  close(): void {
    this.#isClosed = true;
    this.#server?.off("upgrade", this.#onUpgrade);
    this.#serverChanges.dispose();
    this.#handshakes.clear();
  }

  #address(): unknown {
    return (this.#server as { address?: () => unknown } | null)?.address?.();
  }

  readonly #onUpgrade = (request: IncomingMessage, stream: Duplex, head: Buffer): void => {
    const asked = pathOf(request);
    if (asked === this.#path) return this.handleUpgrade(request, stream, head);
    // Node.js leaves an upgrade open without a timeout, so a request that no listener can take needs a response.
    const paths = this.#server === null ? [] : upgradePaths(this.#server);
    if (paths.at(-1) === this.#path && paths.every((path) => path !== null && path !== asked)) {
      refuse(stream, 404, `the WebSocket for MQTT is at ${this.#path}`);
    }
  };
}

/** Returns the path of each `upgrade` listener; null for a listener of the application. */
function upgradePaths(server: NodeJS.EventEmitter): (string | null)[] {
  return server.listeners("upgrade").map((listener) => (mqttPath in listener ? String(listener[mqttPath]) : null));
}

/**
 * With an `upgrade` listener, a server no longer serves ordinary requests that merely offer an upgrade, as Java's HTTP
 * client does with `h2c`. Passes them to the application again, where Node.js allows that (since 24.9).
 * @returns a function that undoes the change
 */
function ignoreOtherUpgrades(
  server: NodeJS.EventEmitter & { shouldUpgradeCallback?: (request: IncomingMessage) => boolean },
): () => void {
  const { shouldUpgradeCallback: before } = server;
  if (before === undefined) return () => {};
  const shouldUpgrade = (request: IncomingMessage): boolean =>
    before.call(server, request) &&
    (request.headers.upgrade?.toLowerCase() === "websocket" || upgradePaths(server).includes(null));
  server.shouldUpgradeCallback = shouldUpgrade;
  return () => {
    if (server.shouldUpgradeCallback === shouldUpgrade) server.shouldUpgradeCallback = before;
  };
}

function refuse(stream: Duplex, status: number, message: string): void {
  // A reset emits an error, which would crash the process without a listener.
  stream.on("error", () => {});
  stream.end(refusalText({ status, message }), () => stream.destroy());
}
