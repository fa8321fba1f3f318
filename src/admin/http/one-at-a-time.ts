import type { RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * Closes a connection that pipelines requests, as RFC 9112 section 9.3.2 permits. Scrapers, probes and browsers never
 * pipeline. node:http dispatches all requests in a chunk synchronously, and the 2,000 requests that fit in 64 KiB would
 * block every MQTT client.
 */
export function oneAtATime(handle: RequestListener): RequestListener {
  const responses = new WeakMap<Socket, ServerResponse>();
  /** Sockets whose current chunk already contained a request, even if the response has been sent. */
  const inCurrentChunk = new WeakSet<Socket>();
  return (request, response) => {
    const { socket } = request;
    // Ignore requests that arrived in the same chunk as the request that closed the socket.
    if (socket.destroyed) return;
    // Check `writableEnded`, not the close event: over TLS, the client's next request can arrive before that event.
    if (inCurrentChunk.has(socket) || responses.get(socket)?.writableEnded === false) {
      socket.destroy();
      return;
    }
    responses.set(socket, response);
    inCurrentChunk.add(socket);
    process.nextTick(() => inCurrentChunk.delete(socket));
    handle(request, response);
  };
}
