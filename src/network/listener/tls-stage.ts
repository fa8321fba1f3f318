import { AsyncLocalStorage } from "node:async_hooks";
import type { X509Certificate } from "node:crypto";
import { createServer, type SecureContext, type Server, type TLSSocket } from "node:tls";
import { type Clock, wireProtocolOf } from "../../foundation/base/mod.ts";
import { acmeProtocol, alpnCallbackFor } from "./alpn-challenge.ts";
import { certified, claimedNameOf, type IdentityPart, readCertificate } from "./certificate.ts";
import type { IncomingConnection, Stage } from "./incoming-connection.ts";
import { digestOfKey, type TlsCredential, withTlsCredential } from "./tls-credential.ts";
import type { TlsMaterial } from "./tls-material.ts";
import { TlsSessionCache } from "./tls-session-cache.ts";

/** How a TLS listener treats client certificates. */
export interface ClientCertificates {
  /** Request a client certificate, and reject invalid ones. */
  readonly verify: boolean;
  /** Refuse clients that have none. */
  readonly required: boolean;
  readonly identityPart: IdentityPart | null;
  /** Sent to TLS 1.2 clients of a listener with pre-shared keys. */
  readonly pskHint?: string | null;
  /** The identity of the pre-shared key is the client's user name. */
  readonly usesPskIdentity?: boolean;
}

/**
 * Runs TLS on already accepted sockets, using a `tls.Server` that never listens. That is the documented way to verify
 * client certificates and to replace the server certificate at run time.
 */
export class TlsStage {
  readonly #server: Server;
  readonly #clients: ClientCertificates;
  readonly #next: Stage;
  readonly #clock: Clock;
  /** Associates server events with their connection, which `tlsClientError` does not identify. */
  readonly #incoming = new AsyncLocalStorage<IncomingConnection>();
  /** The identity whose key OpenSSL requested last. A finished handshake proves that the client has that key. */
  readonly #pskIdentities = new WeakMap<TLSSocket, TlsCredential & { readonly kind: "psk" }>();
  /** The material with which each handshake began. A reload does not affect a running handshake. */
  readonly #materials = new WeakMap<IncomingConnection, TlsMaterial>();
  /** The connections of a CA that validates tls-alpn-01. */
  readonly #challenged = new WeakSet<IncomingConnection>();
  /** The sessions of running handshakes, which are cached only if the client is accepted. */
  readonly #newSessions = new WeakMap<IncomingConnection, readonly [id: Buffer, session: Buffer]>();
  #sessions = new TlsSessionCache();
  #material: TlsMaterial;

  constructor(material: TlsMaterial, clients: ClientCertificates, next: Stage, clock: Clock) {
    this.#clock = clock;
    this.#material = material;
    this.#clients = clients;
    this.#next = next;
    this.#server = createServer({
      ...material.options,
      requestCert: clients.verify,
      // Reject clients here, to distinguish and count missing and invalid certificates. node:tls would close the
      // connection without reporting why. The drawback is that the client gets no alert.
      rejectUnauthorized: false,
      SNICallback: (serverName, callback) => callback(null, this.#contextFor(serverName)),
      ...(material.challengesFile === null
        ? {}
        : { ALPNCallback: alpnCallbackFor(material.challengesFile, () => this.#noteChallenge()) }),
      ...(material.preSharedKeys === null
        ? {}
        : { pskCallback: (socket: TLSSocket, identity: string) => this.#keyOf(socket, identity) }),
      ...(typeof clients.pskHint === "string" ? { pskIdentityHint: clients.pskHint } : {}),
    });
    // A resumed session would not have the identity of its pre-shared key.
    if (material.preSharedKeys === null) this.#resumeBySessionId();
    this.#server.on("secureConnection", (socket) => this.#secured(socket));
    this.#server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      this.#incoming.getStore()?.handshake.refuse("tls", error.code ?? error.message);
      socket.destroy();
    });
  }

  /**
   * Sets the material for new connections. Old sessions become invalid, so they cannot bypass new CAs or CRLs.
   */
  use(material: TlsMaterial): void {
    this.#material = material;
    this.#sessions = new TlsSessionCache();
    this.#server.setSecureContext(material.options);
  }

  readonly enter: Stage = (connection) => {
    const { socket, handshake } = connection;
    const ended = (): void => void socket.destroy();
    // OpenSSL reports most other protocols as "wrong version number", and node:tls does not show their bytes.
    const inspect = (bytes: Buffer): void => {
      const wrong = handshake.explainProtocol?.(wireProtocolOf(bytes), "tls") ?? null;
      if (wrong !== null) return handshake.refuse("tls", wrong);
      socket.off("end", ended).pause().unshift(bytes);
      this.#materials.set(connection, this.#material);
      this.#incoming.run(connection, () => this.#server.emit("connection", socket));
    };
    socket.once("data", inspect).once("end", ended).resume();
  };

  #resumeBySessionId(): void {
    this.#server.on("newSession", (id, session, done) => {
      const connection = this.#incoming.getStore();
      if (connection !== undefined) this.#newSessions.set(connection, [id, session]);
      done();
    });
    this.#server.on("resumeSession", (id, done) => done(null, this.#sessions.find(id)));
  }

  #noteChallenge(): void {
    const connection = this.#incoming.getStore();
    if (connection !== undefined) this.#challenged.add(connection);
  }

  /** In TLS 1.3 this runs after the ALPN callback, and must not replace the certificate of a challenge. */
  #contextFor(serverName: string): SecureContext | undefined {
    const connection = this.#incoming.getStore();
    if (connection !== undefined && this.#challenged.has(connection)) return undefined;
    return this.#material.contextFor(serverName) ?? undefined;
  }

  #keyOf(socket: TLSSocket, identity: string): Buffer | null {
    const key = this.#material.preSharedKeys?.get(identity) ?? null;
    if (key === null) this.#pskIdentities.delete(socket);
    else this.#pskIdentities.set(socket, { kind: "psk", identity, keyDigest: digestOfKey(key) });
    return key;
  }

  #secured(socket: TLSSocket): void {
    const connection = this.#incoming.getStore();
    if (connection === undefined) {
      socket.destroy();
      return;
    }
    if (socket.alpnProtocol === acmeProtocol) {
      connection.handshake.over();
      socket.on("error", () => {}).destroySoon();
      return;
    }
    const { verify, required, identityPart, usesPskIdentity = false } = this.#clients;
    const psk = this.#pskIdentities.get(socket) ?? null;
    const pskIdentity = psk?.identity ?? null;
    // A custom cipher list can contain anonymous ciphers, which need no key.
    if (this.#material.preSharedKeys !== null && pskIdentity === null) {
      connection.handshake.refuse("tls", "the client used no pre-shared key");
      return;
    }
    const certificate = verify ? socket.getPeerX509Certificate() : undefined;
    if (required && certificate === undefined) {
      connection.handshake.refuse("certificate", "the client sent no certificate");
      return;
    }
    if (certificate !== undefined && !socket.authorized) {
      connection.handshake.refuse("certificate", String(socket.authorizationError), claimedNameOf(certificate));
      return;
    }
    const problem =
      certificate &&
      this.#material.revocationProblemOf(certificate, this.#clock.wallTime(), () => sentWith(certificate));
    if (typeof problem === "string") {
      connection.handshake.refuse("certificate", problem, certificate && claimedNameOf(certificate));
      return;
    }
    const tls = { version: socket.getProtocol(), serverName: textOrNull(socket.servername) };
    const proven =
      certificate === undefined
        ? {}
        : certified(readCertificate(certificate, this.#material.issuerTenantsOf(certificate)), identityPart);
    // The client's TLS details from the proxy take precedence over those of the proxy's own connection.
    const described = connection.peer.tls === null ? { ...connection.peer, tls, ...proven } : connection.peer;
    const material = this.#materials.get(connection) ?? this.#material;
    const credential =
      certificate === undefined ? psk : material.credentialOf(certificate, () => sentWith(certificate));
    const peer = withTlsCredential(described, credential);
    const session = this.#newSessions.get(connection);
    this.#newSessions.delete(connection);
    // TLS 1.3 resumes only with tickets.
    if (session !== undefined && tls.version === "TLSv1.2" && material === this.#material)
      this.#sessions.add(...session);
    socket.on("error", () => {});
    this.#next({ ...connection, socket, peer: usesPskIdentity ? { ...peer, identity: pskIdentity } : peer });
  }
}

/** node:tls links the certificates that the client sent. */
function sentWith({ issuerCertificate: next }: X509Certificate): X509Certificate[] {
  return next === undefined ? [] : [next, ...sentWith(next)];
}

function textOrNull(name: string | false | null | undefined): string | null {
  return typeof name === "string" && name !== "" ? name : null;
}
