import type { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { TLSSocket } from "node:tls";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { Problem } from "../problem.ts";

/**
 * Streamed responses. If a download fails or the broker stops, the connection is aborted, so that the client cannot
 * mistake a truncated file for a complete file. The listener has stopped only when every source has cleaned up.
 */
export class Downloads {
  readonly #running = new Set<Readable>();
  #isClosing = false;

  /** Must be constructed before the listener starts. */
  constructor(api: FastifyInstance) {
    api.addHook("preClose", async () => {
      this.#isClosing = true;
      for (const stream of this.#running) stream.destroy(stopping());
    });
    // The server waits only for connections, and the source of a canceled download outlives its connection.
    api.addHook("onClose", async () => {
      await Promise.all(Array.from(this.#running, (stream) => new Promise((resolve) => stream.once("close", resolve))));
    });
  }

  /** Returns the stream to pass to `reply.send`. @throws Problem if the listener is stopping */
  begin({ raw, request }: FastifyReply, chunks: AsyncIterable<string | Uint8Array>): Readable {
    if (this.#isClosing) throw stopping();
    const stream = Readable.from(whileAuthorized(request, chunks));
    this.#running.add(stream);
    stream.once("close", () => this.#running.delete(stream));
    // Runs before Fastify closes the connection.
    stream.once("error", () => abort(raw));
    return stream;
  }
}

function stopping(): Problem {
  return new Problem("not-running", "the broker is stopping");
}

/** A slow reader can keep a download open for long after its key or login was revoked. */
async function* whileAuthorized<Chunk>(request: FastifyRequest, chunks: AsyncIterable<Chunk>): AsyncGenerator<Chunk> {
  for await (const chunk of chunks) {
    if (!request.isStillAuthorized()) throw new Problem("no-key", "the key or login was revoked during the download");
    yield chunk;
  }
}

/**
 * Resets the connection. HTTP/1.0 clients, including many proxies, treat a normal close as the end of the response.
 * With TLS, the missing close_notify already signals the truncation. A local socket has no address family and cannot be
 * reset; its HTTP/1.1 client notices the missing last chunk.
 */
function abort({ headersSent, socket }: ServerResponse): void {
  if (headersSent && socket?.remoteFamily !== undefined && !(socket instanceof TLSSocket)) socket.resetAndDestroy();
}
