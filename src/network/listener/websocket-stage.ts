import type { IncomingMessage } from "node:http";
import type { Clock, Peer } from "../../foundation/base/mod.ts";
import type { Accept, Channel, FrameCalls } from "../transport/mod.ts";
import { ChannelStream } from "./channel-stream.ts";
import { forwardedFor } from "./forwarded-for.ts";
import type { FrameLimits } from "./frame-reader.ts";
import { FramedChannel } from "./framed-channel.ts";
import type { IncomingConnection, Stage } from "./incoming-connection.ts";
import type { Admit } from "./final-stage.ts";
import type { WebSocketRules } from "./upgrade-request.ts";
import { WebSocketChannel, type WebSocketChannelOptions } from "./websocket-channel.ts";
import { type UpgradeCandidate, WebSocketUpgrades } from "./websocket-upgrades.ts";

/** Options of {@link webSocketStage} and {@link webSocketAdmit}. */
export interface WebSocketOptions extends WebSocketRules, WebSocketChannelOptions {
  /**
   * Returns the maximum message size over all frames; called for each connection. A whole message may be buffered
   * before MQTT sees it.
   */
  readonly messageBytesMax: () => number;
  /** Returns true for the address of a proxy whose X-Forwarded-For header is trusted. */
  readonly trusted: (address: string) => boolean;
  readonly accept: Accept;
}

/**
 * Minimum average fragment size in a maximum-size message. Each fragment can pin a 64 KiB read buffer, so a client can
 * hold at most four times the message limit. Chromium sends fragments of 131,000 bytes.
 */
const fragmentBytes = 16 * 1024;

/** Lower bound for the fragment limit, because libraries split small messages arbitrarily. */
const fragmentsMin = 256;

/** Upgrades Node.js sockets to WebSockets, with framing by `ws`. */
export function webSocketStage(options: WebSocketOptions): Stage {
  const upgrades = new WebSocketUpgrades(options, () => limitsOf(options));
  return (connection) => upgrades.take(candidateOf(connection, options));
}

/** Like {@link webSocketStage}, for sockets whose upgrade request another HTTP server has parsed. */
export function webSocketUpgrader(
  options: WebSocketOptions,
): (connection: IncomingConnection, request: IncomingMessage, head: Buffer) => void {
  const upgrades = new WebSocketUpgrades(options, () => limitsOf(options));
  return (connection, request, head) => upgrades.complete(candidateOf(connection, options), request, head);
}

function candidateOf({ socket, peer, handshake }: IncomingConnection, options: WebSocketOptions): UpgradeCandidate {
  return {
    stream: socket,
    handshake,
    onOpen(webSocket, request) {
      const channel = new WebSocketChannel(webSocket, socket, options);
      if (!open(channel, peer, request, options)) webSocket.terminate();
    },
  };
}

/** Additional options of {@link webSocketAdmit}. */
interface FramingOptions {
  readonly clock: Clock;
  readonly frameCalls: FrameCalls | null;
}

/** Upgrades a transport's channels to WebSockets with built-in framing, which costs little more than plain TCP. */
export function webSocketAdmit(options: WebSocketOptions & FramingOptions): Admit {
  const upgrades = new WebSocketUpgrades(options, () => limitsOf(options));
  return (carrier, handshake) => {
    const stream = new ChannelStream(carrier, handshake);
    upgrades.take({
      stream,
      handshake,
      onOpen(_webSocket, request) {
        const early = stream.leave();
        const channel = new FramedChannel({ ...options, limits: limitsOf(options), carrier });
        carrier.owner = channel;
        if (!open(channel, carrier.peer, request, options)) channel.destroy();
        else for (const bytes of early) channel.onBytes(bytes, 0, bytes.length);
      },
    });
    return stream;
  };
}

function limitsOf(options: WebSocketOptions): FrameLimits {
  const messageBytesMax = options.messageBytesMax();
  return { messageBytesMax, fragmentsMax: Math.max(fragmentsMin, Math.ceil(messageBytesMax / fragmentBytes)) };
}

/** Passes the channel to `accept`. Returns false if the client is rejected. */
function open(channel: Channel, peer: Peer, request: IncomingMessage, options: WebSocketOptions): boolean {
  channel.setPeer(peerOf(peer, request, options));
  channel.upgrade = request;
  const owner = options.accept(channel);
  if (owner !== null) channel.owner = owner;
  return owner !== null;
}

function peerOf(peer: Peer, request: IncomingMessage, { trusted }: WebSocketOptions): Peer {
  const header = request.headers["x-forwarded-for"];
  if (header === undefined || !(peer.address === "unix" || trusted(peer.address))) return peer;
  const address = forwardedFor(typeof header === "string" ? header : header.join(","), trusted);
  return address === null ? peer : { ...peer, address, port: 0, proxy: peer.address };
}
