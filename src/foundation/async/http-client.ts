// The broker's HTTP client. It uses node:http because `fetch` refuses the ports that browsers block, such as 6000 and
// 10080. The Node.js modules are loaded on first use: most brokers never send a request.

import type { Agent, IncomingHttpHeaders, OutgoingHttpHeaders, request as nodeRequest } from "node:http";
import type { AgentOptions, RequestOptions } from "node:https";
import type { Clock } from "../base/mod.ts";

/** A request for {@link sendHttpRequest}. */
export interface HttpRequest {
  readonly url: URL;
  /** Default: GET. */
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Uint8Array;
  /** Agent, TLS options or socket address. Default: the global agent of Node.js, which keeps connections alive. */
  readonly connection?: RequestOptions;
  /** Covers the whole exchange, from connecting to the end of the response. Default: none. */
  readonly timeout?: { readonly clock: Clock; readonly milliseconds: number };
  readonly signal?: AbortSignal;
  /** Limits the response body. `truncate` reads and discards the rest, so the connection can be reused. */
  readonly limit?: { readonly bytes: number; readonly excess: "fail" | "truncate" };
  /** Sends the request again if a reused connection is reset before the response. Only for idempotent requests. */
  readonly retriesStaleConnection?: boolean;
}

/** A response with any status. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The timeout or the size limit was exceeded. The message contains nothing from the request or the response. */
export class HttpLimitError extends Error {
  override readonly name = "HttpLimitError";
}

/** Creates a pool of keep-alive connections for one protocol, `http:` or `https:`. The owner must destroy it. */
export function keepAliveAgent(protocol: string, options: AgentOptions): Agent {
  return new (moduleFor(protocol).Agent)({ keepAlive: true, ...options });
}

/**
 * Sends a request and reads the whole response. Does not follow redirects, which could carry secrets to another server.
 * @throws HttpLimitError; or the error of the connection
 */
export function sendHttpRequest(request: HttpRequest): Promise<HttpResponse> {
  const { url, method, headers, body, connection, timeout, signal, limit } = request;
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
  let abort: (error: Error) => void = reject;
  const send = (): void => {
    const sent = moduleFor(url.protocol).request(url, { ...connection, method, headers, signal });
    let canRetry = request.retriesStaleConnection === true;
    abort = (error) => {
      canRetry = false;
      reject(error);
      sent.destroy();
    };
    sent.on("error", (error: NodeJS.ErrnoException) => {
      // The server closed an idle connection while the request was in flight.
      if (canRetry && sent.reusedSocket && error.code === "ECONNRESET") send();
      else reject(error);
    });
    // For example a protocol upgrade, after which Node.js closes the connection without an error.
    const onClose = (): void => reject(new Error("the connection closed without a response"));
    sent.once("close", onClose).once("error", () => sent.off("close", onClose));
    sent.on("response", (response) => {
      canRetry = false;
      sent.off("close", onClose);
      const bytesMax = limit?.bytes ?? Infinity;
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        if (bytes < bytesMax) chunks.push(chunk);
        bytes += chunk.length;
        if (bytes <= bytesMax || limit?.excess !== "fail") return;
        abort(new HttpLimitError(`response larger than ${bytesMax} bytes`));
      });
      response.on("error", reject).on("end", () => {
        const status = response.statusCode ?? 0;
        resolve({ status, headers: response.headers, body: Buffer.concat(chunks, Math.min(bytes, bytesMax)) });
      });
    });
    sent.end(body);
  };
  try {
    send();
  } catch (error) {
    // An invalid URL or header.
    reject(error);
  }
  const timer = timeout?.clock.after(timeout.milliseconds, () => {
    abort(new HttpLimitError(`no response within ${timeout.milliseconds} ms`));
  });
  return promise.finally(() => timer?.cancel());
}

function moduleFor(protocol: string): { readonly Agent: typeof Agent; readonly request: typeof nodeRequest } {
  return protocol === "https:" ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
}
