import { isUtf8 } from "node:buffer";
import type { IncomingMessage, RequestListener, Server } from "node:http";
import { fastify, type FastifyError, type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import {
  type Clock,
  defaultValuesMax,
  errorStack,
  exceedsValues,
  type Logger,
  nameOfPart,
  RunningWork,
} from "../../foundation/base/mod.ts";
import { deriveBodyLimits } from "./body-limit.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import type { Health } from "./health.ts";
import type { Metrics } from "../telemetry/mod.ts";
import { lazyCompilers } from "./lazy-schemas.ts";
import { oneAtATime } from "./one-at-a-time.ts";
import { Problem } from "./problem.ts";

declare module "fastify" {
  interface FastifyInstance {
    readonly connectionLimit: ConnectionLimit;
    /** The running handlers of requests that change something. `close` waits only for those with a client. */
    readonly changes: RunningWork;
  }
}

/** Dependencies of the HTTP listener's routes. */
export interface HttpAppDependencies {
  readonly health: () => Promise<Health>;
  /** Called for each request for /health/ready from this machine, with the address that keepalived states. */
  readonly onLocalProbe?: ((address?: string) => void) | undefined;
  /** Null if /metrics is disabled. */
  readonly metrics: Metrics | null;
  /** Throws if a request may not have /metrics. Null: `extend` adds that route. Default: the route is open. */
  readonly checkScrape?: ((request: FastifyRequest) => Promise<void>) | null;
  readonly logger: Logger;
  readonly clock: Clock;
  /** A prefix such as `/akasa` that is removed from the paths that have it. Default: none. */
  readonly basePath?: string;
  /** Maximum number of values in a JSON body. Null or absent: the default. */
  readonly valuesMax?: number | null;
  /** Returns true for a request that must be rejected regardless of its path. */
  readonly isForeign?: (request: IncomingMessage) => boolean;
  /** Adds further routes. */
  readonly extend?: (app: FastifyInstance) => Promise<void>;
}

/** The limit of a route without a body schema. */
const bodyBytesMax = 1024;
/** A URL must be able to hold any topic: 65,535 bytes, each percent-encoded as three. */
export const headerBytesMax: number = 3 * 65_535 + 8192;
const requestMilliseconds = 10_000;
/** Timeout for an authenticated upload that keeps making progress. */
const uploadMilliseconds = 600_000;
/** Longer than the usual scrape interval, so that a scraper can reuse its connection. */
const keepAliveMilliseconds = 75_000;

/** Creates the HTTP server with its routes and limits. Errors are returned as JSON: `{statusCode, error, message}`. */
export async function createHttpApp({
  health,
  onLocalProbe,
  metrics,
  checkScrape,
  logger,
  clock,
  basePath = "",
  valuesMax,
  isForeign = () => false,
  extend,
}: HttpAppDependencies): Promise<FastifyInstance> {
  const app = fastify({
    rewriteUrl: ({ url = "/" }) => (url.startsWith(`${basePath}/`) ? url.slice(basePath.length) : url),
    bodyLimit: bodyBytesMax,
    connectionTimeout: requestMilliseconds,
    requestTimeout: uploadMilliseconds,
    keepAliveTimeout: keepAliveMilliseconds,
    // No timeout: startup must not fail just because the machine is busy for ten seconds.
    pluginTimeout: 0,
    // Paths contain client IDs and topics, which can exceed the default limit of 100 characters.
    routerOptions: { maxParamLength: headerBytesMax },
    // Reject unknown keys instead of silently removing them.
    ajv: { customOptions: { removeAdditional: false } },
    schemaController: { compilersFactory: lazyCompilers() },
    frameworkErrors: (error, { url }, reply) => sendMalformedUrl(error, url, reply as unknown as FastifyReply),
    http: {
      maxHeaderSize: headerBytesMax,
      headersTimeout: requestMilliseconds,
      // By default, Node.js checks for timed-out requests only every 30 s.
      connectionsCheckingInterval: 1000,
    },
  });
  deriveBodyLimits(app, bodyBytesMax);
  trackChanges(app);
  limitPipelines(app.server);
  limitConnections(app, new ConnectionLimit(app.server, { clock, logger, basePath }));
  limitJson(app, valuesMax ?? defaultValuesMax);
  app.addHook("onRequest", async ({ raw }, reply) => {
    if (!isForeign(raw)) return;
    const message = "use localhost or 127.0.0.1, or add this host to listeners.http.allowed_hosts";
    await reply.code(421).send({ statusCode: 421, error: "Misdirected Request", message });
  });
  app.addHook("onRequest", async (request, reply) => limitBody(clock, request, reply));
  app.addHook("preValidation", async ({ params }) => restoreNames(params as Record<string, string>));
  app.addHook("onSend", async (_request, reply) => {
    if (!reply.hasHeader("cache-control")) reply.header("cache-control", "no-store");
  });
  // The dashboard's relative URLs need the trailing slash.
  if (basePath !== "") app.get(basePath, async (_request, reply) => reply.redirect(`${basePath}/`));
  app.get("/health", async (_request, reply) => {
    const report = await health();
    return reply.code(report.status === "ok" ? 200 : 503).send(report);
  });
  app.get("/health/ready", async ({ socket, headers }, reply) => {
    if (/^(?:(?:::ffff:)?127\.|::1$)/.test(socket.remoteAddress ?? ""))
      onLocalProbe?.(headers["akasa-address"]?.toString());
    const { status, reason } = await health();
    return reply.code(status === "ok" ? 200 : 503).send({ status, reason });
  });
  // The liveness probe. A broker that is not ready may still be serving clients and must not be restarted.
  app.get("/health/live", async (_request, reply) => reply.code(204).send());
  if (metrics !== null && checkScrape !== null) addScrapeRoute(app, metrics, checkScrape);
  const paths = metrics === null ? "available: GET /health" : "available: GET /health and GET /metrics";
  app.setNotFoundHandler(async (_request, reply) => {
    return reply.code(404).send({ statusCode: 404, error: "Not Found", message: paths });
  });
  app.setErrorHandler(async (error, _request, reply) => {
    const status = error instanceof Error && "statusCode" in error ? Number(error.statusCode) : 500;
    // Client errors keep Fastify's message and format.
    if (status < 500) return reply.code(status).send(error);
    logger.error("internal error in HTTP request", { error: errorStack(error) });
    return reply.code(500).send({ statusCode: 500, error: "Internal Server Error", message: "see the broker log" });
  });
  await extend?.(app);
  await app.ready();
  return app;
}

/** Registers /metrics. The role applies only if `app` has access control. */
export function addScrapeRoute(
  app: FastifyInstance,
  metrics: Metrics,
  check?: (request: FastifyRequest) => Promise<void>,
): void {
  const options = { onRequest: check ?? [], config: { role: "viewer" }, schema: { hide: true } } as const;
  app.get<{ Querystring: { tenant?: unknown } }>("/metrics", options, async ({ query }, reply) => {
    if (query.tenant === undefined) return reply.type(metrics.contentType).send(await metrics.scrape());
    const message = "the metrics cover all tenants; remove the query parameter tenant";
    return reply.code(400).send({ statusCode: 400, error: "Bad Request", message });
  });
}

/** Responds to a request whose URL is malformed and therefore matches no route. */
function sendMalformedUrl(error: FastifyError, url: string, reply: FastifyReply): void {
  void reply.code(error.statusCode ?? 400);
  if (!url.startsWith("/api/")) void reply.send(error);
  else void reply.type("application/problem+json").send(new Problem("bad-request", error.message).body);
}

function trackChanges(app: FastifyInstance): void {
  app.decorate("changes", new RunningWork());
  app.addHook("onRoute", (route) => {
    const { method, handler } = route;
    if (method === "GET" || method === "HEAD") return;
    route.handler = function handle(request, reply) {
      const result = handler.call(this, request, reply);
      return result instanceof Promise ? app.changes.track(result) : result;
    };
  });
}

function limitConnections(app: FastifyInstance, limit: ConnectionLimit): void {
  let isClosing = false;
  app.decorate("connectionLimit", limit);
  app.addHook("onSend", async ({ raw }, reply) => {
    // The server closes only the connections that are idle when its stop begins.
    if (isClosing || limit.mustGiveWay(raw.socket)) reply.header("connection", "close");
  });
  app.addHook("preClose", async () => {
    isClosing = true;
    limit.close();
  });
}

/** Gives a request ten seconds to arrive completely, unless it is an authorized upload. */
function limitBody(clock: Clock, request: FastifyRequest, reply: FastifyReply): void {
  const { raw, server } = request;
  const { "content-length": length = "0", "transfer-encoding": coding } = raw.headers;
  if (length === "0" && coding === undefined) return;
  const deadline = clock.after(requestMilliseconds, () => {
    if (raw.complete) return;
    // The request was rejected. Its body was being drained only so that the client sees the response.
    if (reply.sent) raw.socket.destroy();
    // Mimic the request timeout of Node.js, to which Fastify responds with 408.
    else if ((request.owner ?? null) === null) {
      const error = Object.assign(new Error("the request took too long"), { code: "ERR_HTTP_REQUEST_TIMEOUT" });
      server.server.emit("clientError", error, raw.socket);
    }
  });
  raw.once("close", () => deadline.cancel());
}

const bodyNotUtf8 = "the body is not UTF-8; send it as UTF-8, or write other characters as JSON escapes";

/** Rejects a JSON body with invalid bytes or too many values before it is parsed. */
function limitJson(app: FastifyInstance, valuesMax: number): void {
  const parse = app.getDefaultJsonParser("error", "error");
  app.addContentTypeParser<Buffer>("application/json", { parseAs: "buffer" }, (request, bytes, done) => {
    // A replaced byte would ban, allow or rename something else than the caller has named.
    if (!isUtf8(bytes)) return done(Object.assign(new Error(bodyNotUtf8), { statusCode: 400 }));
    const body = bytes.toString();
    if (!exceedsValues(body, valuesMax)) return void parse(request, body, done);
    const message = `the body has more than ${valuesMax} values (listeners.http.max_values)`;
    return done(Object.assign(new Error(message), { statusCode: 413 }));
  });
}

/** Decodes the names `.` and `..`, which are valid names but must be escaped in URLs. */
function restoreNames(params: Record<string, string>): void {
  for (const [key, part] of Object.entries(params)) params[key] = nameOfPart(part);
}

/**
 * Rejects HTTP pipelining. A `serverFactory` would also work, but Fastify closes such a server only if Fastify opened
 * its port.
 */
function limitPipelines(server: Server): void {
  const handlers = server.listeners("request") as RequestListener[];
  server.removeAllListeners("request");
  for (const handle of handlers) server.on("request", oneAtATime(handle));
}
