import { defaultDocument, expressionKey, expressionMap, type SinkOf, tlsKey } from "../../sink.ts";
import { HttpDriver, type HttpSettings, type HttpTarget } from "./http-driver.ts";
import { errorOf, RowsSender } from "../requests/http-request.ts";
import { routeExpressions } from "./http-route.ts";

const defaultBody = defaultDocument;

/** The webhook sink. */
export const http: SinkOf<HttpSettings, HttpTarget> = {
  connectionKeys: {
    url: {
      type: "string",
      pattern: "^https?://",
      expects: "an http:// or https:// address",
      secret: true,
      description: "Base URL.",
    },
    headers: {
      type: "object",
      secret: true,
      default: {},
      additionalProperties: { type: "string", secret: true, description: "Header value." },
      description: "Headers of each request, such as Authorization.",
    },
    signing_key: {
      type: ["string", "null"],
      default: null,
      secret: true,
      description: "Key for the HMAC-SHA256 of the body in the Akasa-Signature header.",
    },
    tls: tlsKey,
  },
  targetKeys: {
    method: { enum: ["POST", "PUT", "PATCH", "DELETE", "GET"], default: "POST", description: "HTTP method." },
    path: { type: "string", default: "", description: "Added to the connection's url. It may contain {placeholders}." },
    params: { ...expressionMap("An expression for each placeholder of `path`."), default: {} },
    headers: { ...expressionMap("An expression for each header."), default: {} },
    format: {
      enum: ["json", "ndjson", "single"],
      default: "json",
      description: "A JSON array, one JSON value per line, or one request per message.",
    },
    body: { ...expressionKey, default: defaultBody, description: "Expression for each element of the body." },
    max_retries: {
      type: ["integer", "null"],
      minimum: 0,
      maximum: 1_000_000,
      default: null,
      description: "Retries after an error response, before the message becomes a dead letter. null: no limit.",
    },
    permanent_statuses: {
      type: "array",
      items: { type: "integer", minimum: 300, maximum: 599, description: "HTTP status." },
      default: [],
      description: "Statuses that make a message a dead letter without a retry, in addition to 400, 413, 415 and 422.",
    },
  },
  holdsTopics: ({ max_retries: retriesMax }) => retriesMax === null,
  expressions(target) {
    if (target.method !== "GET") return { body: target.body, ...routeExpressions(target) };
    // The default has `_id` in place of `id` if a step hides that name.
    if (String(target.body).replaceAll(": _", ": ") !== defaultBody || target.format === "ndjson") {
      throw new TypeError("to.method: a GET request has no body; remove `body` and `format`, or use POST");
    }
    return routeExpressions(target);
  },
  open: (settings) => Promise.resolve(settings).then((given) => new HttpDriver(given)),
  async test({ connection, signal }) {
    const url = new URL(connection.url);
    const sender = new RowsSender(url, connection.tls);
    try {
      const response = await sender.ask({ method: "HEAD", url, headers: connection.headers, signal });
      // A server that accepts POST may not support HEAD, or the URL without the flow's path.
      const isReached =
        (response.status < 500 || response.status === notImplemented) && !loginStatuses.has(response.status);
      const error = isReached ? null : errorOf(response);
      if (error !== null) throw error;
    } finally {
      sender.close();
    }
  },
};

/** The status from a server that does not support HEAD. */
const notImplemented = 501;

const loginStatuses: ReadonlySet<number> = new Set([401, 403, 407]);
