import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { WebSocket } from "ws";
import type { TestAuthority } from "../../../test/kit/test-certificates.ts";
import { Denials, silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { type Accept, nodeTransport, type Transport, type Turn } from "../../../src/network/transport/mod.ts";
import {
  Inbox,
  loopback,
  type NetworkListener,
  openNetwork,
  type Peer,
  socketPeer,
  type WireKind,
} from "../transport/wire.ts";
import { openNative, nativeSkipReason } from "../transport/native-wire.ts";
import type { ClientListenerOptions } from "../../../src/network/listener/client-listener.ts";
import { finalStage } from "../../../src/network/listener/final-stage.ts";
import { newHandshakeCounters } from "../../../src/network/listener/handshake-counters.ts";
import { openChannelListener, openClientListener } from "../../../src/network/listener/open-listener.ts";
import type { ProxySettings } from "../../../src/network/listener/proxy-peer.ts";

const proxy: ProxySettings = { mode: "Normal", trusted: () => true, identityPart: null };
const proxyHeader = "PROXY TCP4 192.0.2.7 192.0.2.1 56324 1883\r\n";
/** These tests make thousands of handshakes, and the default offers a second, slower key exchange. */
const ecdhCurve = "X25519:P-256";
const handshakeLimits = {
  name: "contract",
  clock: systemClock,
  logger: silentLogger,
  denials: new Denials(silentLogger, () => 0),
  timeoutMilliseconds: 20_000,
  pendingMax: 5000,
};

/** Returns the options of a minimal loopback listener, with `options` as overrides. */
export function listenerOptions(
  turn: Turn,
  accept: Accept,
  options: Partial<ClientListenerOptions> = {},
): ClientListenerOptions {
  const counters = newHandshakeCounters();
  const network = { ...handshakeLimits, address: loopback, reusePort: false, counters };
  return { ...network, proxy: null, tls: null, webSocket: null, transport: nodeTransport, turn, accept, ...options };
}

/** WebSocket settings for tests. */
export const webSocketSettings = {
  path: "/mqtt",
  allowedOrigins: null,
  messageBytesMax: () => 4_000_000,
  reserveConnectBytes: (): boolean => true,
  trusted: (): boolean => false,
};

const serverCertificates = new WeakMap<TestAuthority, ReturnType<TestAuthority["server"]>>();

/** TLS with a server certificate alone. */
export function tlsSettings(authority: TestAuthority): NonNullable<ClientListenerOptions["tls"]> {
  const certificate = serverCertificates.get(authority) ?? authority.server();
  serverCertificates.set(authority, certificate);
  const certificates = [certificate];
  const files = { certificates, caFile: null, crlFile: null };
  return { files, versionMin: "TLSv1.2", ticketSecret: null, verify: false, required: false, identityPart: null };
}

interface Client {
  readonly peer: Peer;
  close(): void;
}

async function connectedTo(port: number): Promise<Socket> {
  const socket = connectTcp(port, "127.0.0.1");
  await new Promise((resolve) => socket.once("connect", resolve));
  return socket;
}

async function tlsClient(raw: Socket, secureContext: SecureContext): Promise<Client> {
  raw.allowHalfOpen = true;
  const socket = connectTls({ socket: raw, secureContext, servername: "localhost" });
  await new Promise((resolve, reject) => socket.once("secureConnect", resolve).once("error", reject));
  return { peer: socketPeer(socket, raw), close: () => void raw.destroy() };
}

type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** A TLS listener. The client uses at most `version`, and first sends the PROXY header if one is given. */
function tlsListener(
  authority: TestAuthority,
  version: TlsVersion,
  header = "",
  transport = nodeTransport,
): NetworkListener {
  const options = { tls: tlsSettings(authority), proxy: header === "" ? null : proxy, transport };
  // Shared by all clients, because a context is expensive to create.
  const context = createSecureContext({ ca: authority.caPem, maxVersion: version, ecdhCurve });
  return {
    listen: (turn, accept) => openClientListener(listenerOptions(turn, accept, options)),
    async connect({ port }) {
      const raw = await connectedTo(port);
      if (header !== "") raw.write(header);
      return tlsClient(raw, context);
    },
  };
}

function webSocketListener(authority: TestAuthority | null, transport = nodeTransport): NetworkListener {
  const tls = authority === null ? null : tlsSettings(authority);
  const scheme = authority === null ? "ws" : "wss";
  const ca = authority === null ? {} : { secureContext: createSecureContext({ ca: authority.caPem, ecdhCurve }) };
  return {
    listen: (turn, accept) =>
      openClientListener(listenerOptions(turn, accept, { tls, webSocket: webSocketSettings, transport })),
    async connect({ port }) {
      const url = `${scheme}://localhost:${port}/mqtt`;
      const socket = new WebSocket(url, ["mqtt"], { ...ca, family: 4, perMessageDeflate: false });
      const peer = webSocketPeer(socket);
      await new Promise((resolve, reject) => socket.once("open", resolve).once("error", reject));
      socket.on("error", () => {});
      return { peer, close: () => socket.terminate() };
    },
  };
}

function webSocketPeer(socket: WebSocket): Peer {
  const inbox = new Inbox();
  socket.on("message", (bytes: Buffer) => inbox.add(bytes));
  socket.on("close", () => inbox.end());
  return {
    inbox,
    send: (bytes) => socket.send(bytes, () => {}),
    stopReading: () => socket.pause(),
    goOnReading: () => socket.resume(),
    end: () => socket.close(),
    destroy: () => socket.terminate(),
  };
}

function proxiedListener(): NetworkListener {
  return {
    listen: (turn, accept) => openChannelListener(listenerOptions(turn, accept, { proxy }), finalStage(accept)),
    async connect({ port }) {
      const socket = await connectedTo(port);
      socket.write(proxyHeader);
      return { peer: socketPeer(socket), close: () => void socket.destroy() };
    },
  };
}

/** TLS handled by the native addon. */
function nativeTls(
  authority: TestAuthority,
  backend: "io_uring" | "epoll",
  version: TlsVersion,
  header = "",
): WireKind {
  const skip = nativeSkipReason(backend);
  return {
    name: `native ${version}, ${backend}${header === "" ? "" : " behind a proxy"}`,
    // The overhead of the two records of a short write; TLS 1.2 has an explicit nonce.
    framingBytes: 2 * 29,
    variant: version === "TLSv1.2",
    ...(skip === undefined ? {} : { skip }),
    open() {
      const transport: Transport = openNative({ backend });
      return openNetwork(tlsListener(authority, version, header, transport), transport);
    },
  };
}

/** WebSocket with the built-in frame reader, over the addon's channels. */
function nativeWebSocket(authority: TestAuthority | null, backend: "io_uring" | "epoll"): WireKind {
  const skip = nativeSkipReason(backend);
  return {
    name: `native WebSocket${authority === null ? "" : " over TLS"}, ${backend}`,
    halfCloses: false,
    framingBytes: authority === null ? 10 : 39,
    variant: authority !== null,
    ...(skip === undefined ? {} : { skip }),
    open() {
      const transport: Transport = openNative({ backend });
      return openNetwork(webSocketListener(authority, transport), transport);
    },
  };
}

/** All listener kinds that must pass the channel contract tests. */
export function listenerKinds(authority: TestAuthority): readonly WireKind[] {
  const webSocket = { halfCloses: false, framingBytes: 10 };
  return [
    nativeTls(authority, "io_uring", "TLSv1.3"),
    nativeTls(authority, "epoll", "TLSv1.2", proxyHeader),
    { name: "TLS 1.3", open: () => openNetwork(tlsListener(authority, "TLSv1.3")) },
    {
      name: "TLS 1.2 behind a proxy",
      variant: true,
      open: () => openNetwork(tlsListener(authority, "TLSv1.2", proxyHeader)),
    },
    { name: "TCP behind a proxy", variant: true, open: () => openNetwork(proxiedListener()) },
    nativeWebSocket(null, "io_uring"),
    nativeWebSocket(authority, "epoll"),
    { name: "WebSocket", ...webSocket, open: () => openNetwork(webSocketListener(null)) },
    { name: "WebSocket over TLS", variant: true, ...webSocket, open: () => openNetwork(webSocketListener(authority)) },
  ];
}
