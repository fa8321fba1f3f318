import { X509Certificate } from "node:crypto";
import { type Clock, runImmediately, wireProtocolOf } from "../../foundation/base/mod.ts";
import type { Channel, NewTlsServer, TlsServerHandle, Turn } from "../transport/mod.ts";
import { certified, claimedNameOf, readCertificate } from "./certificate.ts";
import type { PendingHandshake } from "./pending-handshakes.ts";
import type { Admit } from "./final-stage.ts";
import { type RecordOptions, TlsChannel, TlsBuffers } from "./tls-channel.ts";
import { withTlsCredential } from "./tls-credential.ts";
import type { TlsMaterial } from "./tls-material.ts";
import type { ClientCertificates } from "./tls-stage.ts";

/** Options of {@link NativeTls}. */
export interface NativeTlsOptions extends RecordOptions {
  readonly newServer: NewTlsServer;
  readonly clients: ClientCertificates;
  readonly turn: Turn;
  readonly clock: Clock;
  /** Receives each channel after its TLS handshake. */
  readonly next: Admit;
}

/** TLS in the native addon, over its transport's channels. Uses at least a third less CPU time than node:tls. */
export class NativeTls {
  readonly #options: NativeTlsOptions;
  readonly #memory = new TlsBuffers();
  /** Postponed handshakes, in FIFO order. */
  readonly #queue = new Set<TlsChannel>();
  /** Null until ACME has provided the first certificate. */
  #server: TlsServerHandle | null;
  #material: TlsMaterial;

  /** @throws AkasaError `file_malformed` */
  constructor(material: TlsMaterial, options: NativeTlsOptions) {
    this.#options = options;
    this.#material = material;
    this.#server = this.#serverOf(material);
  }

  /** Sets the certificates for new connections. Open connections are not affected. */
  use(material: TlsMaterial): void {
    this.#server = this.#serverOf(material);
    this.#material = material;
  }

  readonly admit: Admit = (carrier, handshake) => {
    if (this.#server === null) {
      handshake.refuse("tls", "the listener has no certificate yet");
      return null;
    }
    // A reload does not affect a running handshake.
    const [material, server] = [this.#material, this.#server];
    let isFirstInput = true;
    return new TlsChannel({
      carrier,
      server,
      memory: this.#memory,
      turn: this.#options.turn,
      records: this.#options,
      onHandshake: {
        received(bytes, start, end) {
          const wrong = isFirstInput ? handshake.explainProtocol?.(wireProtocolOf(bytes, start, end), "tls") : null;
          isFirstInput = false;
          if (typeof wrong === "string") handshake.refuse("tls", wrong);
        },
        secured: (channel) => this.#secured(channel, carrier, handshake, material),
        // A TLS 1.3 client sends data before it sees the alert, so closing immediately would cause a TCP reset.
        failed: (stage, reason) =>
          stage === "tls" ? handshake.refuse(stage, reason) : handshake.dismiss(stage, reason, rejectedName(server)),
        left: () => handshake.over(),
        postpone: (channel) => this.#postpone(channel),
      },
    });
  };

  /** A handshake costs as much as dozens of messages. Queueing limits the delay from a connection burst to one turn. */
  #postpone(channel: TlsChannel): void {
    if (this.#queue.size === 0) runImmediately(() => this.#resumeNext());
    this.#queue.add(channel);
  }

  #resumeNext(): void {
    const { value: channel } = this.#queue.values().next();
    if (channel === undefined) return;
    this.#queue.delete(channel);
    // Schedule first, so that an error in this handshake does not stall the queue.
    if (this.#queue.size > 0) runImmediately(() => this.#resumeNext());
    channel.resumeHandshake();
  }

  #secured(channel: TlsChannel, carrier: Channel, handshake: PendingHandshake, material: TlsMaterial): void {
    const { clients, clock, next } = this.#options;
    const { version, serverName, certificate, chain = [] } = channel.describe();
    const parsed = certificate === null ? null : new X509Certificate(certificate);
    const sent = (): X509Certificate[] => chain.map((der) => new X509Certificate(der));
    const problem = parsed && this.#material.revocationProblemOf(parsed, clock.wallTime(), sent);
    if (problem !== null) {
      handshake.refuse("certificate", problem, parsed && claimedNameOf(parsed));
      channel.destroy();
      return;
    }
    const read = parsed && readCertificate(parsed, this.#material.issuerTenantsOf(parsed));
    const proven = certified(read, clients.identityPart);
    const { peer } = carrier;
    // The client's TLS details from the proxy take precedence over those of the proxy's own connection.
    const described = peer.tls === null ? { ...peer, tls: { version, serverName }, ...proven } : peer;
    const credential = parsed && material.credentialOf(parsed, sent);
    channel.setPeer(withTlsCredential(described, credential));
    const owner = next(channel, handshake);
    if (owner === null) channel.destroy();
    else channel.owner = owner;
  }

  #serverOf(material: TlsMaterial): TlsServerHandle | null {
    if (material.certificates.length === 0) return null;
    return new this.#options.newServer(material.nativeSettings(this.#options.clients), this.#memory);
  }
}

function rejectedName(server: TlsServerHandle): string | null {
  const der = server.rejected?.() ?? null;
  try {
    return der && claimedNameOf(new X509Certificate(der));
  } catch {
    // The refusal of a malformed certificate is reported without a name.
    return null;
  }
}
