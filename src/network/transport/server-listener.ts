import type { Server } from "node:net";
import { ipv4Wildcard, ipOf, lacksIpv6 } from "./host-address.ts";
import { listenError } from "./listen-error.ts";
import type { ListenAddress, ListeningSocket } from "./listening-socket.ts";
import { removeStaleSocket, setSocketMode } from "./unix-socket.ts";

/**
 * Starts a node:net server listening. The caller handles its `connection` event.
 * @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied`
 */
export async function listenWith(server: Server, address: ListenAddress, reusePort: boolean): Promise<ListeningSocket> {
  if (address.kind === "unix") await removeStaleSocket(address.path);
  await listen(server, address, reusePort);
  if (address.kind === "unix" && address.mode !== undefined) setSocketMode(address.path, address.mode);
  return new ServerListener(server, address);
}

async function listen(server: Server, address: ListenAddress, reusePort: boolean): Promise<void> {
  // Pass an unresolvable name on, so that node:net reports the error.
  let host = address.kind === "unix" ? "" : ((await ipOf(address.host)) ?? address.host);
  const begin = (): void => {
    if (address.kind === "unix") server.listen({ path: address.path, backlog: 4096 });
    else server.listen({ host, port: address.port, backlog: 4096, reusePort });
  };
  await new Promise((resolve, reject) => {
    // Keep this listener: later errors are failed accepts (ENFILE, ENOBUFS). They affect only one client, but an
    // unhandled `error` event would crash the process.
    server.on("error", (error: NodeJS.ErrnoException) => {
      if (!lacksIpv6(host, error.code)) return reject(listenError(error.code ?? error.message, address, error));
      host = ipv4Wildcard;
      begin();
    });
    server.once("listening", resolve);
    begin();
  });
}

class ServerListener implements ListeningSocket {
  readonly address: string;
  readonly port: number;
  readonly #server: Server;

  constructor(server: Server, wanted: ListenAddress) {
    this.#server = server;
    const bound = server.address();
    if (wanted.kind === "unix" || bound === null || typeof bound === "string") {
      this.port = 0;
      this.address = wanted.kind === "unix" ? `unix:${wanted.path}` : "";
    } else {
      this.port = bound.port;
      this.address = `${bound.family === "IPv6" ? `[${bound.address}]` : bound.address}:${bound.port}`;
    }
  }

  close(): Promise<void> {
    // Do not wait for the callback, which runs only after the last connection has closed. Accepting stops now.
    this.#server.close();
    return Promise.resolve();
  }
}
