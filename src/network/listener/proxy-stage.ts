import { errorDetail, type Peer, wireProtocolOf } from "../../foundation/base/mod.ts";
import type { Stage } from "./incoming-connection.ts";
import { ProxyHeaderReader } from "./proxy-header-reader.ts";
import { isGone, mayProxy, peerBehindProxy, type ProxySettings } from "./proxy-peer.ts";

/** Reads a socket's PROXY header before passing the socket to `next`. Data after the header is pushed back. */
export function proxyStage(settings: ProxySettings, next: Stage): Stage {
  return (connection) => {
    const { socket, peer, handshake } = connection;
    if (isGone(peer)) {
      handshake.over();
      socket.destroy();
      return;
    }
    if (!mayProxy(peer, settings)) {
      handshake.refuse("untrusted_proxy", "the address is not in trusted_proxies");
      return;
    }
    const reader = new ProxyHeaderReader();
    const ended = (): void => {
      handshake.over();
      socket.destroy();
    };
    const received = (bytes: Buffer): void => {
      let client: Peer;
      try {
        const headerEnd = reader.push(bytes, 0, bytes.length);
        if (headerEnd < 0 || reader.header === null) return;
        client = peerBehindProxy(peer, reader.header, settings);
        socket.off("data", received).off("end", ended);
        socket.pause();
        if (headerEnd < bytes.length) socket.unshift(bytes.subarray(headerEnd));
      } catch (error) {
        handshake.refuse(
          "proxy_header",
          handshake.explainProtocol?.(wireProtocolOf(bytes), "proxy") ?? errorDetail(error),
        );
        return;
      }
      next({ ...connection, peer: client });
    };
    socket.on("data", received).on("end", ended);
    socket.resume();
  };
}
