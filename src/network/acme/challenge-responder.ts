// Responds to http-01 and tls-alpn-01, on a port that is open only while there are challenges.

import { connect, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type TLSSocket } from "node:tls";
import { AkasaError, assert, type Clock, nodeHttp } from "../../foundation/base/mod.ts";
import { acmeAddressOf, acmeChallengeOf, type AcmeConfig, parseListenerAddress } from "../../foundation/config/mod.ts";
import { type ListeningSocket, listenWith } from "../transport/mod.ts";
import type { AcmeFolder } from "./acme-folder.ts";
import type { Challenge } from "./acme-state.ts";
import { delay } from "./delay.ts";

const acmeProtocol = "acme-tls/1";
const connectionsMax = 512;
const connectionMilliseconds = 10_000;
const probeMilliseconds = 250;
const probesMax = 120;
const privilegedPortAdvice =
  "give the broker the capability CAP_NET_BIND_SERVICE, or forward the port to one above 1023 and set acme.addr to it";

/** Options of a {@link ChallengeResponder}. */
export interface ResponderOptions {
  readonly config: AcmeConfig;
  /** Returns the address of the TLS listener that has the port of the challenge, or null. */
  readonly listenerAddress: () => string | null;
  readonly folder: AcmeFolder;
  readonly signal: AbortSignal;
  readonly clock: Clock;
}

/** Serves the current challenges of an order, whichever node has placed it. */
export class ChallengeResponder {
  readonly #options: ResponderOptions;
  readonly #sockets = new Set<Socket>();
  #challenges: readonly Challenge[] = [];
  #listener: ListeningSocket | null = null;

  constructor(options: ResponderOptions) {
    this.#options = options;
  }

  /**
   * Replaces the challenges. An empty list closes the port. Calls must not overlap.
   * @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied`, `file_unwritable`
   */
  async serve(challenges: readonly Challenge[]): Promise<void> {
    const { config, folder, listenerAddress } = this.#options;
    if (JSON.stringify(challenges) === JSON.stringify(this.#challenges)) return;
    if (challenges.length === 0) await this.#close();
    if (acmeChallengeOf(config) === "tls-alpn-01") await folder.saveChallenges(challenges);
    if (challenges.length > 0) {
      const shared = listenerAddress();
      if (shared === null) this.#listener ??= await this.#listen();
      else await this.#untilListening(shared);
    }
    this.#challenges = challenges;
  }

  async #close(): Promise<void> {
    await this.#listener?.close();
    this.#listener = null;
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listen(): Promise<ListeningSocket> {
    const { config, clock } = this.#options;
    const address = parseListenerAddress(acmeAddressOf(config));
    assert(address !== null, "a validated address can be parsed");
    const server = acmeChallengeOf(config) === "http-01" ? this.#httpServer() : this.#tlsServer();
    server.maxConnections = connectionsMax;
    server.on("connection", (socket) => {
      const timer = clock.after(connectionMilliseconds, () => socket.destroy());
      this.#sockets.add(socket);
      socket.once("close", () => {
        timer.cancel();
        this.#sockets.delete(socket);
      });
    });
    try {
      return await listenWith(server, address, false);
    } catch (error) {
      if (!(error instanceof AkasaError)) throw error;
      const advice = error.code === "permission_denied" ? `; ${privilegedPortAdvice}` : "";
      throw new AkasaError(error.code, `acme.addr: ${error.message}${advice}`, { cause: error });
    }
  }

  #httpServer(): Server {
    return nodeHttp().createServer(({ url }, response) => {
      const found = this.#challenges.find(({ token }) => url === `/.well-known/acme-challenge/${token}`);
      response.writeHead(found === undefined ? 404 : 200, { "content-type": "text/plain", connection: "close" });
      response.end(found?.response);
    });
  }

  #tlsServer(): Server {
    const responseFor = (name: string): string | undefined =>
      this.#challenges.find(({ domain }) => domain === name.toLowerCase())?.response;
    const server = createTlsServer({
      ALPNCallback(this: TLSSocket, { servername, protocols }) {
        const pem = responseFor(servername || "");
        if (pem === undefined || !protocols.includes(acmeProtocol)) return undefined;
        this.setKeyCert({ key: pem, cert: pem });
        return acmeProtocol;
      },
    });
    return server.on("secureConnection", (socket) => socket.on("error", () => {}).end());
  }

  /** The HTTP listener opens after the broker has started, and so possibly after the first order has begun. */
  async #untilListening(addr: string): Promise<void> {
    const { clock, signal } = this.#options;
    const address = parseListenerAddress(addr);
    assert(address?.kind === "tcp", "a TLS listener has a port");
    const host = address.host === "0.0.0.0" || address.host === "::" ? "127.0.0.1" : address.host;
    for (let probes = 0; probes < probesMax; probes++) {
      const socket = connect({ host, port: address.port, signal });
      const isOpen = await new Promise<boolean>((resolve) => {
        socket.once("connect", () => resolve(true)).on("error", () => resolve(false));
      });
      socket.destroy();
      if (isOpen) return;
      await delay(clock, probeMilliseconds, signal);
    }
    // The listener may be bound to an interface that this probe does not reach, so the CA decides.
  }
}
