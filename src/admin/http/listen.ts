import type { Server } from "node:http";
import type { ListenOptions } from "node:net";
import { assert, cannotListen } from "../../foundation/base/mod.ts";
import { type HttpListenerConfig, isLocal, parseListenerAddress } from "../../foundation/config/mod.ts";
import { ipv4Wildcard, ipOf, lacksIpv6 } from "../../network/transport/mod.ts";

/** Room for a burst of connections. With the default of 511, the rest would wait a second or more for TCP to retry. */
const backlog = 4096;

/** The address that a server is bound to. */
export interface Bound {
  /** `host:port`. If port 0 was configured, this is the port that the operating system assigned. */
  readonly address: string;
  readonly port: number;
  /** True if only processes on this machine can connect. */
  readonly local: boolean;
}

/**
 * Opens the server's listener.
 * @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied`
 */
export async function listen(server: Server, listener: HttpListenerConfig): Promise<Bound> {
  const address = parseListenerAddress(listener.addr);
  assert(address?.kind === "tcp", "a validated HTTP listener address is host:port");
  const { port } = address;
  const host = (await ipOf(address.host)) ?? address.host;
  const open = (on: string): Promise<void> =>
    listenAt(server, { host: on, port, backlog, reusePort: listener.reuse_port });
  try {
    await open(host).catch((error: NodeJS.ErrnoException) => {
      if (lacksIpv6(host, error.code)) return open(ipv4Wildcard);
      throw error;
    });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw cannotListen(code ?? message, listener.addr, { key: "listeners.http", cause: error });
  }
  const bound = server.address();
  assert(bound !== null && typeof bound === "object", "a server that listens has an address");
  const shown = bound.family === "IPv6" ? `[${bound.address}]` : bound.address;
  return { address: `${shown}:${bound.port}`, port: bound.port, local: isLocal(address) };
}

function listenAt(server: Server, where: ListenOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(where, () => {
      server.off("error", reject);
      resolve();
    });
  });
}
