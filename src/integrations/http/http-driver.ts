// Turns rows into webhook requests, and sends them in order.
import { createHmac } from "node:crypto";
import { crc32 } from "node:zlib";
import {
  type DriverSettings,
  type ExpressionText,
  type FlowRow,
  LimitedRetry,
  PartlyWritten,
  plainValue,
  problemOf,
  refusalIn,
  RetryLater,
  RowError,
  SetupError,
  type SinkDriver,
  type SinkRefusal,
  type TlsSettings,
  withSummary,
} from "../../sink.ts";
import { webhookUrl } from "../requests/endpoint-url.ts";
import { errorOf, RowsSender } from "../requests/http-request.ts";
import { dependsOnMessage, type Route, routeOf, type RouteTarget } from "./http-route.ts";

/** The `http` section of a connection. */
export interface HttpSettings {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signing_key: string | null;
  readonly tls: TlsSettings | null;
}

/** The `to` section of a flow that writes to a webhook. */
export interface HttpTarget extends RouteTarget {
  readonly method: "POST" | "PUT" | "PATCH" | "DELETE" | "GET";
  readonly format: "json" | "ndjson" | "single";
  readonly body: ExpressionText;
  readonly max_retries: number | null;
  readonly permanent_statuses: readonly number[];
}

/** Consecutive rows that share one request. */
interface RowGroup {
  readonly route: Route;
  readonly rows: FlowRow[];
}

/** The rows of one write that need no retry. */
interface Progress {
  readonly done: Set<FlowRow>;
  readonly refusals: SinkRefusal[];
}

/** Statuses that concern the addressed resource. If the message chose it, they must not block other messages. */
const resourceStatuses: ReadonlySet<number> = new Set([403, 404, 409, 410, 414, 431]);

/** Statuses that concern the server, whatever the message. */
const outageStatuses: ReadonlySet<number> = new Set([408, 425, 429, 502, 503, 504]);

/** Sends each run of rows with the same path and headers as one request. */
export class HttpDriver implements SinkDriver {
  readonly #settings: DriverSettings<HttpSettings, HttpTarget>;
  readonly #sender: RowsSender;
  readonly #isRouted: boolean;
  readonly #isOnePerRequest: boolean;

  /** @throws SetupError if the flow's path or headers conflict with the connection */
  constructor(settings: DriverSettings<HttpSettings, HttpTarget>) {
    const { connection, target } = settings;
    const own = new Set(Object.keys(target.headers).map((name) => name.toLowerCase()));
    const shared = Object.keys(connection.headers).find((name) => own.has(name.toLowerCase()));
    if (shared !== undefined) throw new SetupError(`to.headers.${shared}: the connection already sets this header`);
    this.#settings = settings;
    this.#isRouted = dependsOnMessage(target);
    this.#isOnePerRequest = target.format === "single" || target.method === "GET";
    const path = this.#isRouted ? target.path.replace(/^\{/, "/{") : target.path;
    this.#sender = new RowsSender(webhookUrl(connection.url, path), connection.tls);
  }

  async write(rows: readonly FlowRow[], signal: AbortSignal): Promise<readonly SinkRefusal[]> {
    if (!this.#isRouted && !this.#isOnePerRequest) {
      await this.#send({ path: this.#settings.target.path, headers: {} }, rows, signal);
      return [];
    }
    const progress: Progress = { done: new Set(), refusals: [] };
    try {
      for (const group of this.#groupsOf(rows, progress)) await this.#sendOrBisect(group, signal, progress);
    } catch (error) {
      if (progress.done.size === 0 || !(error instanceof Error)) throw error;
      throw new PartlyWritten(error, progress.done, progress.refusals);
    }
    return progress.refusals;
  }

  close(): void {
    this.#sender.close();
  }

  #groupsOf(rows: readonly FlowRow[], progress: Progress): RowGroup[] {
    const groups: RowGroup[] = [];
    let lastKey = "";
    for (const row of rows) {
      try {
        const route = routeOf(this.#settings.target, row);
        const key = JSON.stringify(route);
        if (key === lastKey && !this.#isOnePerRequest) groups.at(-1)?.rows.push(row);
        else groups.push({ route, rows: [row] });
        lastKey = key;
      } catch (error) {
        if (!(error instanceof RowError)) throw error;
        // These errors name only keys of the flow file.
        refuse(row, withSummary(error), progress);
      }
    }
    return groups;
  }

  /** The writer bisects only a write that stored nothing, so a rejected group is bisected here. */
  async #sendOrBisect({ route, rows }: RowGroup, signal: AbortSignal, progress: Progress): Promise<void> {
    try {
      await this.#send(route, rows, signal);
      for (const row of rows) progress.done.add(row);
    } catch (error) {
      const refusal = refusalIn(error);
      if (refusal === null) throw error;
      const [first, second] = rows;
      if (first !== undefined && second === undefined) return refuse(first, refusal, progress);
      const half = rows.length >> 1;
      await this.#sendOrBisect({ route, rows: rows.slice(0, half) }, signal, progress);
      await this.#sendOrBisect({ route, rows: rows.slice(half) }, signal, progress);
    }
  }

  async #send(route: Route, rows: readonly FlowRow[], signal: AbortSignal): Promise<void> {
    const { flow, connection, target } = this.#settings;
    const { body, contentType } = contentOf(target, rows);
    const key = connection.signing_key;
    const signature = key === null ? null : createHmac("sha256", key).update(body).digest("hex");
    const checksum = crc32(body, crc32(JSON.stringify([route, rows.map(({ number }) => number)]))).toString(16);
    const headers = {
      ...(contentType === null ? {} : { "content-type": contentType }),
      // Equal only for a retry of the same request. Rows may expire between attempts, and a flow may be edited.
      // A retried dead letter has a new number, so a server does not replay the response that rejected it.
      "idempotency-key": `${flow}-${rows[0]?.id}-${rows.at(-1)?.id}-${rows.length}-${checksum}`,
      ...(signature === null ? {} : { "akasa-signature": `sha256=${signature}` }),
      ...route.headers,
      ...connection.headers,
    };
    const url = webhookUrl(connection.url, route.path);
    const response = await this.#sender.ask({ method: target.method, url, headers, body, signal });
    const error = errorOf(response);
    if (error === null) return;
    const isRejected = this.#isRouted && resourceStatuses.has(response.status) && !(response.retryAfter > 0);
    if (isRejected || target.permanent_statuses.includes(response.status)) {
      throw withSummary(new RowError(error.message), `HTTP ${response.status}`);
    }
    // A server that asks for a delay has no objection to the message.
    const isLimited = !(error instanceof RowError || error instanceof SetupError || error instanceof RetryLater);
    if (!isLimited || (target.max_retries === null && outageStatuses.has(response.status))) throw error;
    throw new LimitedRetry(error, rows, target.max_retries ?? Infinity);
  }
}

function refuse(row: FlowRow, error: RowError, { done, refusals }: Progress): void {
  done.add(row);
  refusals.push({ row, reason: error.message, summary: problemOf(error).summary });
}

function contentOf(
  { method, format }: HttpTarget,
  rows: readonly FlowRow[],
): { readonly body: Uint8Array; readonly contentType: string | null } {
  if (method === "GET") return { body: Buffer.alloc(0), contentType: null };
  const first = format === "single" ? rows[0]?.values["body"] : undefined;
  if (first instanceof Uint8Array) return { body: first, contentType: "application/octet-stream" };
  if (typeof first === "string") return { body: Buffer.from(first), contentType: "text/plain; charset=utf-8" };
  const values = rows.map((row) => JSON.stringify(plainValue(row.values["body"])));
  if (format === "ndjson") return { body: Buffer.from(`${values.join("\n")}\n`), contentType: "application/x-ndjson" };
  const text = format === "single" ? values.join("") : `[${values.join(",")}]`;
  return { body: Buffer.from(text), contentType: "application/json" };
}
