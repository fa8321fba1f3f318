import type { IncomingMessage, Server } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { nodeHttp, type WireProtocol, wireProtocolOf } from "../../foundation/base/mod.ts";
import type { FrameLimits } from "./frame-reader.ts";
import type { PendingHandshake } from "./pending-handshakes.ts";
import { chooseProtocol, refusalOf, refusalText, type UpgradeRefusal, type WebSocketRules } from "./upgrade-request.ts";

const headerBytesMax = 8192;

/** A connection that is expected to request a WebSocket upgrade. */
export interface UpgradeCandidate {
  readonly stream: Duplex;
  readonly handshake: PendingHandshake;
  /** Called after a successful upgrade. */
  readonly onOpen: (webSocket: WebSocket, request: IncomingMessage) => void;
}

/**
 * Upgrades HTTP/1.1 connections to WebSockets, using node:http and `ws` servers that never listen. Compression is
 * disabled, because it allows decompression bombs and MQTT packets are already small.
 */
export class WebSocketUpgrades {
  readonly #rules: WebSocketRules;
  readonly #limits: () => FrameLimits;
  readonly #candidates = new WeakMap<object, UpgradeCandidate>();
  readonly #sockets: WebSocketServer;
  readonly #server: Server = nodeHttp().createServer({ maxHeaderSize: headerBytesMax, keepAlive: false });

  /** @param limits called for each connection */
  constructor(rules: WebSocketRules, limits: () => FrameLimits) {
    this.#rules = rules;
    this.#limits = limits;
    this.#sockets = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      // Text frames are refused whatever they contain.
      skipUTF8Validation: true,
      autoPong: false,
      handleProtocols: (offers) => chooseProtocol(offers) ?? false,
    });
    this.#server.on("upgrade", (request, stream, head) => this.#upgrade(request, stream, head));
    this.#rejectOtherRequests();
  }

  take(candidate: UpgradeCandidate): void {
    this.#candidates.set(candidate.stream, candidate);
    this.#server.emit("connection", candidate.stream);
    candidate.stream.resume();
  }

  #upgrade(request: IncomingMessage, stream: Duplex, head: Buffer): void {
    const candidate = this.#candidates.get(stream);
    if (candidate === undefined) {
      stream.destroy();
      return;
    }
    this.complete(candidate, request, head);
  }

  /** Responds to an upgrade request that an HTTP server has parsed. */
  complete(candidate: UpgradeCandidate, request: IncomingMessage, head: Buffer): void {
    const refusal = refusalOf(request, this.#rules);
    if (refusal !== null) {
      refuse(candidate, refusal);
      return;
    }
    const { messageBytesMax, fragmentsMax } = this.#limits();
    // `ws` reads each new connection's limits from these options.
    Object.assign(this.#sockets.options, { maxPayload: messageBytesMax, maxFragments: fragmentsMax });
    this.#sockets.handleUpgrade(request, candidate.stream, head, (webSocket) => {
      candidate.handshake.over();
      candidate.onOpen(webSocket, request);
    });
  }

  /** Responds to any request other than an upgrade with a single error. */
  #rejectOtherRequests(): void {
    this.#server.on("request", ({ socket }) => {
      const candidate = this.#candidates.get(socket);
      if (candidate !== undefined) refuse(candidate, { status: 426, message: "this is a WebSocket for MQTT" }, "http");
    });
    this.#server.on("clientError", (error: NodeJS.ErrnoException & { rawPacket?: Buffer }, stream) => {
      const sent = error.rawPacket === undefined ? null : wireProtocolOf(error.rawPacket);
      const candidate = this.#candidates.get(stream);
      if (error.code === "ECONNRESET") candidate?.handshake.over();
      else if (candidate !== undefined) refuse(candidate, { status: 400, message: "expected HTTP/1.1" }, sent);
      stream.destroy();
    });
  }
}

function refuse(
  { stream, handshake }: UpgradeCandidate,
  refusal: UpgradeRefusal,
  sent: WireProtocol | null = null,
): void {
  // Thousands of requests may be pipelined after the first. Handling them all would block other clients.
  if (stream.writableEnded) {
    stream.destroy();
    return;
  }
  const reason = handshake.explainProtocol?.(sent, "websocket") ?? refusal.message;
  // Send the response first, because refusing the handshake closes the connection immediately.
  stream.end(refusalText(refusal), () => handshake.refuse("upgrade", reason));
}
