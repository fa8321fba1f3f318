import { errorDetail, wireProtocolOf } from "../../foundation/base/mod.ts";
import type { Channel, ChannelOwner } from "../transport/mod.ts";
import type { Admit } from "./final-stage.ts";
import type { PendingHandshake } from "./pending-handshakes.ts";
import { ProxyHeaderReader } from "./proxy-header-reader.ts";
import { isGone, mayProxy, peerBehindProxy, type ProxySettings } from "./proxy-peer.ts";

/**
 * Reads the PROXY header of each channel before passing it to `admit`, on any transport. Closes connections that have
 * no header or do not come from a trusted proxy.
 */
export function behindProxy(admit: Admit, settings: ProxySettings): Admit {
  return (channel, handshake) => {
    if (mayProxy(channel.peer, settings)) return new HeaderOwner({ channel, admit, settings, handshake });
    if (isGone(channel.peer)) handshake.over();
    else handshake.refuse("untrusted_proxy", "the address is not in trusted_proxies");
    return null;
  };
}

interface HeaderOwnerDependencies {
  readonly channel: Channel;
  readonly admit: Admit;
  readonly settings: ProxySettings;
  readonly handshake: PendingHandshake;
}

/** Owns a channel until its header is complete. */
class HeaderOwner implements ChannelOwner {
  readonly #dependencies: HeaderOwnerDependencies;
  readonly #reader = new ProxyHeaderReader();

  constructor(dependencies: HeaderOwnerDependencies) {
    this.#dependencies = dependencies;
  }

  onBytes(bytes: Buffer, start: number, end: number): void {
    const { channel, settings, handshake } = this.#dependencies;
    if (channel.ending) return;
    let next: number;
    try {
      next = this.#reader.push(bytes, start, end);
      const { header } = this.#reader;
      if (header !== null) channel.setPeer(peerBehindProxy(channel.peer, header, settings));
    } catch (error) {
      const wrong = handshake.explainProtocol?.(wireProtocolOf(bytes, start, end), "proxy");
      handshake.refuse("proxy_header", wrong ?? errorDetail(error));
      return;
    }
    if (next < 0) return;
    const owner = this.#admit();
    if (owner !== null && next < end) owner.onBytes(bytes, next, end);
  }

  onDrained(): void {}

  onEnded(): void {
    this.#dependencies.handshake.over();
    this.#dependencies.channel.destroy();
  }

  onClosed(): void {
    this.#dependencies.handshake.over();
  }

  #admit(): ChannelOwner | null {
    const { channel, admit, handshake } = this.#dependencies;
    const owner = admit(channel, handshake);
    if (owner === null) channel.destroy();
    else channel.owner = owner;
    return owner;
  }
}
