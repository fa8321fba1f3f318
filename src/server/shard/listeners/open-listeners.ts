import {
  assert,
  type Clock,
  type Denials,
  type Logger,
  type Peer,
  type ExplainProtocol,
} from "../../../foundation/base/mod.ts";
import {
  type AcmeFiles,
  addressMatcher,
  boundAddresses,
  type ClientListener,
  parseListenerAddress,
  tlsConfigOf,
} from "../../../foundation/config/mod.ts";
import {
  attachWebSocket,
  type CertificateStatus,
  type IdentityPart,
  type ListenerOptions,
  type HandshakeCounters,
  type ReserveConnectBytes,
  type TlsMarks,
  type TlsRecheck,
  finalStage,
  openChannelListener,
  openClientListener,
} from "../../../network/listener/mod.ts";
import type { ListenerGate } from "./listener-gate.ts";
import type { Accept, ListenAddress, ListeningSocket, Transport, Turn } from "../../../network/transport/mod.ts";
import type { AttachedListener, UpgradeServer, WebSocketAttachment } from "./websocket-attachment.ts";

/** Dependencies of {@link openListener}, apart from the listener's settings. */
export interface ListenerDependencies {
  readonly turn: Turn;
  /** The transport of plaintext listeners. */
  readonly transport: Transport;
  readonly accept: Accept;
  /** The listener's reloadable limits and its counters. */
  readonly gate: ListenerGate;
  /** See `reserveConnectBytes`. */
  readonly reserveConnectBytes: ReserveConnectBytes;
  /** See `TlsSettings`. */
  readonly ticketSecret: string | null;
  readonly acme: AcmeFiles | null;
  /** Called after the TLS files have changed. */
  readonly onTlsChange?: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly denials: Denials;
  readonly explainProtocol?: ExplainProtocol | undefined;
}

/** An open listener of the broker. */
export interface OpenListener {
  readonly name: string;
  readonly listener: ListeningSocket;
  readonly counters: HandshakeCounters;
  /** The certificates in use; absent or empty without TLS. */
  certificates?(): readonly CertificateStatus[];
  /** Reloads the TLS files. */
  reload?(): Promise<void>;
  /** Checks a client's certificate or pre-shared key against the current files. */
  recheckTls?(peer: Peer, tenant: string | undefined): TlsRecheck | undefined;
  readonly tlsMarks?: TlsMarks | undefined;
}

const loopback = ["127.0.0.0/8", "::1"];

/** Size of the largest MQTT packet (section 1.5.5), including its header. */
const largestPacketBytes = 268_435_455 + 5;

/** Allowance above the packet size limit, because a WebSocket message may contain several packets. */
const messageHeadroom = 64 * 1024;

/**
 * Opens one configured listener.
 * @throws AkasaError an address is unavailable, or a TLS file is invalid
 */
export async function openListener(client: ClientListener, dependencies: ListenerDependencies): Promise<OpenListener> {
  const options = listenerOptions(client, dependencies);
  const { interface: name } = client.settings;
  if (name === null) return openAt(client, options, dependencies);
  const opened: OpenListener[] = [];
  const close = async (): Promise<void> => void (await Promise.all(opened.map(({ listener }) => listener.close())));
  try {
    for (const bound of boundAddresses(options.address, name)) {
      // All addresses use the port of the first, because the configured port may be 0.
      const port = opened[0]?.listener.port;
      const address = port === undefined ? bound : { ...bound, port };
      opened.push(await openAt(client, { ...options, address }, dependencies));
    }
  } catch (error) {
    await close();
    throw error;
  }
  const [first] = opened;
  assert(first !== undefined, "a usable interface has an address");
  return {
    ...first,
    listener: { address: first.listener.address, port: first.listener.port, close },
    reload: async () => void (await Promise.all(opened.map(async (one) => one.reload?.()))),
  };
}

/** Opens a WebSocket listener on the application's server, whose address it reports once the server listens. */
export async function attachListener(
  server: UpgradeServer | null,
  client: AttachedListener,
  dependencies: ListenerDependencies,
): Promise<OpenListener & Pick<WebSocketAttachment, "handleUpgrade">> {
  const options = listenerOptions(client, dependencies);
  const { webSocket } = beforeMqtt(client, dependencies);
  assert(webSocket !== null, "a ws listener has WebSocket settings");
  const { path } = client.settings;
  const attached = await attachWebSocket(server, { ...options, ...dependencies, ...webSocket, path });
  const listener: ListeningSocket = {
    get address() {
      const bound = server?.address() ?? null;
      if (bound === null || typeof bound === "string") return bound === null ? "" : `unix:${bound}`;
      return bound.family === "IPv6" ? `[${bound.address}]:${bound.port}` : `${bound.address}:${bound.port}`;
    },
    get port() {
      const bound = server?.address() ?? null;
      return bound === null || typeof bound === "string" ? 0 : bound.port;
    },
    close: () => Promise.resolve(attached.close()),
  };
  return {
    name: options.name,
    counters: options.counters,
    listener,
    handleUpgrade: (request, socket, head) => attached.handleUpgrade(request, socket, head),
  };
}

async function openAt(
  client: ClientListener,
  options: ListenerOptions,
  dependencies: ListenerDependencies,
): Promise<OpenListener> {
  const { name, counters } = options;
  if (client.kind === "mqtt") return { name, counters, listener: await openPlain(options, dependencies) };
  const listener = await openClientListener({ ...options, ...dependencies, ...beforeMqtt(client, dependencies) });
  return {
    name,
    counters,
    listener: listener,
    certificates: () => listener.certificates(),
    reload: () => listener.reload(),
    tlsMarks: listener.tlsMarks,
    recheckTls: (peer, tenant) => listener.recheckTls?.(peer, tenant),
  };
}

function listenerOptions({ name, settings }: ClientListener, dependencies: ListenerDependencies): ListenerOptions {
  const { clock, logger, denials, gate } = dependencies;
  // An HTTP proxy reveals a client's address only after the handshake, so its own address is not limited.
  const fromProxy = addressMatcher(settings.trusted_proxies ?? []);
  const pendingOf = (address: string): number =>
    address === "unix" || fromProxy(address) ? Infinity : gate.limiter.connectionsPerAddressMax;
  return {
    name,
    address: listenAddress(settings),
    reusePort: settings.reuse_port,
    proxy: proxySettings(settings),
    timeoutMilliseconds: settings.handshake_timeout_seconds * 1000,
    pendingMax: settings.max_handshakes,
    pendingOf,
    explainProtocol: dependencies.explainProtocol,
    counters: gate.counters,
    clock,
    logger,
    denials,
  };
}

/** Opens a TCP or Unix socket listener, on which the transport accepts connections directly. */
async function openPlain(
  options: ListenerOptions,
  { turn, transport, accept }: ListenerDependencies,
): Promise<ListeningSocket> {
  const { address, reusePort, proxy } = options;
  if (proxy === null) return transport.listen({ address, reusePort, turn, accept });
  return openChannelListener({ ...options, turn, transport }, finalStage(accept));
}

type BeforeMqtt = Pick<Parameters<typeof openClientListener>[0], "tls" | "tlsBatchBytes" | "webSocket">;

function beforeMqtt(
  client: Exclude<ClientListener, { kind: "mqtt" }>,
  { gate, reserveConnectBytes, ticketSecret, acme }: ListenerDependencies,
): BeforeMqtt {
  const tls = client.kind === "ws" ? null : tlsOf(client.settings, ownSecret(client, ticketSecret), acme);
  const records = client.kind === "ws" ? {} : { tlsBatchBytes: client.settings.tls_batch_bytes };
  if (client.kind === "mqtts") return { tls, ...records, webSocket: null };
  const { allowed_origins: allowedOrigins, trusted_proxies: proxies } = client.settings;
  const path = client.settings.path === "/*" ? null : client.settings.path;
  // Trust no proxy by default: a client can forge the header through a proxy that does not overwrite it.
  const trusted = addressMatcher(proxies ?? []);
  // Clamp the value, because "no limit" would overflow in `ws` and become a smaller limit.
  const messageBytesMax = (): number => Math.min(gate.limits.packetSizeMax, largestPacketBytes) + messageHeadroom;
  return { tls, ...records, webSocket: { path, allowedOrigins, messageBytesMax, reserveConnectBytes, trusted } };
}

/**
 * Derives a listener's TLS session ticket secret. A session from another listener, or from older settings, may not have
 * presented the client certificate that this listener requires.
 */
function ownSecret(
  { name, settings }: Extract<ClientListener, { kind: "mqtts" | "wss" }>,
  ticketSecret: string | null,
): string | null {
  if (ticketSecret === null) return null;
  return `${ticketSecret} ${name} ${settings.verify_peer} ${settings.fail_if_no_peer_cert}`;
}

function tlsOf(
  settings: Extract<ClientListener, { kind: "mqtts" }>["settings"],
  ticketSecret: string | null,
  acme: AcmeFiles | null,
): NonNullable<BeforeMqtt["tls"]> {
  const usesPskIdentity = settings.use_identity_as_username === "psk";
  return { ...tlsConfigOf(settings, acme), ticketSecret, identityPart: identityPartOf(settings), usesPskIdentity };
}

function identityPartOf(settings: ClientListener["settings"]): IdentityPart | null {
  const { use_identity_as_username: part } = settings;
  const isMosquitto = "identity_format" in settings && settings.identity_format === "mosquitto";
  if (isMosquitto && (part === "cn" || part === "dn")) return `mosquitto_${part}`;
  return part === "psk" ? null : part;
}

function proxySettings(settings: ClientListener["settings"]): ListenerOptions["proxy"] {
  const short = "proxy" in settings && settings.proxy ? "Normal" : null;
  const mode = settings.proxy_mode ?? short;
  if (mode === null) return null;
  const trusted = addressMatcher(settings.trusted_proxies ?? loopback);
  return { mode, trusted, identityPart: identityPartOf(settings) };
}

function listenAddress({ addr, unix_mode: mode }: ClientListener["settings"]): ListenAddress {
  const address = parseListenerAddress(addr);
  assert(address !== null, "a validated listener address can be parsed");
  if (address.kind === "tcp" || mode === null) return address;
  return { ...address, mode: Number.parseInt(mode, 8) };
}
