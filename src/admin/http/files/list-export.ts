import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from "fastify";
import { Type } from "typebox";
import { csvLine, nextTurn } from "../../../foundation/base/mod.ts";
import { Downloads } from "./downloads.ts";
import { Problem } from "../problem.ts";

const formats = {
  csv: { type: "text/csv; charset=utf-8" },
  json: { type: "application/json; charset=utf-8" },
} as const;
type Format = keyof typeof formats;

const formatNames = ["csv", "json"] as const satisfies readonly Format[];

const download = Type.Optional(
  Type.Enum(formatNames, {
    description: "Download all pages, starting at `after`, as one csv or json file.",
  }),
);

/** Default page size for downloads. Building a page blocks MQTT clients. */
const defaultPageSize = 250;

interface Page {
  readonly items: readonly Readonly<Record<string, unknown>>[];
  readonly next?: string | null;
  readonly incomplete?: boolean;
}

/** The parts of a JSON schema that this file reads. */
interface ObjectSchema {
  readonly properties?: Readonly<Record<string, ObjectSchema>>;
  readonly items?: ObjectSchema;
  readonly $ref?: string;
}

/**
 * Adds the `download` query parameter to every list route. A download fetches the pages sequentially, at the pace of
 * the reader. Call this before the routes are registered.
 */
export function offerListFiles(api: FastifyInstance): void {
  const downloads = new Downloads(api);
  api.addHook("onRoute", function offer(this: FastifyInstance, route): void {
    const item = itemSchema(this, route);
    if (item === null) return;
    const { schema = {}, handler } = route;
    const { downloadPageSize = defaultPageSize } = route.config ?? {};
    const query = (schema.querystring ?? {}) as ObjectSchema;
    const isPaged = query.properties?.["after"] !== undefined;
    const properties = { ...query.properties, download } as Parameters<typeof Type.Object>[0];
    // Routes without query parameters have always ignored unknown parameters.
    const others = { additionalProperties: query.properties === undefined };
    route.schema = { ...schema, querystring: Type.Object(properties, others) };
    route.handler = async function handle(request, reply) {
      const { download: format, ...wanted } = request.query as Readonly<Record<string, unknown>> & {
        download?: Format;
      };
      if (format === undefined) return handler.call(this, request, reply);
      const pageAt = async (after: string | null): Promise<Page> => {
        const paging = { ...(isPaged ? { limit: downloadPageSize } : {}), ...(after === null ? {} : { after }) };
        const pageRequest = Object.create(request, { query: { value: { ...wanted, ...paging } } }) as FastifyRequest;
        return shownPage(await handler.call(this, pageRequest, reply), reply);
      };
      // Fetch the first page before streaming, so that an invalid request gets a normal error response.
      const first = await pageAt(null);
      const { properties: columns = {} } = item.$ref === undefined ? item : (this.getSchema(item.$ref) as ObjectSchema);
      const name = route.url.split("/").findLast((part) => !part.startsWith(":"));
      const text = format === "csv" ? csvText(first, pageAt, Object.keys(columns)) : jsonText(first, pageAt);
      const stream = downloads.begin(reply, text);
      return reply
        .type(formats[format].type)
        .header("content-disposition", `attachment; filename="${name}.${format}"`)
        .send(stream);
    };
  });
}

/** Returns the schema of a list's items, or null if the route does not return a list. */
function itemSchema(api: FastifyInstance, { method, schema }: RouteOptions): ObjectSchema | null {
  const responses = schema?.response as Readonly<Record<string, ObjectSchema | undefined>> | undefined;
  const response = method === "GET" ? responses?.["200"] : undefined;
  const body = response?.$ref === undefined ? response : (api.getSchema(response.$ref) as ObjectSchema);
  return body?.properties?.["items"]?.items ?? null;
}

/** Serializes a page through the response schema, which removes internal fields. */
function shownPage(page: unknown, reply: FastifyReply): Page {
  const shown = JSON.parse(String(reply.serializeInput(page as Readonly<Record<string, unknown>>, "200"))) as Page;
  if (shown.incomplete !== true) return shown;
  throw new Problem("busy", "a shard did not respond, so the list would be incomplete; retry the request");
}

type PageAt = (after: string) => Promise<Page>;

async function* csvText(first: Page, pageAt: PageAt, columns: readonly string[]): AsyncGenerator<string> {
  // Without a byte order mark, spreadsheets assume an 8-bit encoding.
  yield `\uFEFF${csvLine(columns)}`;
  for await (const items of pagesFrom(first, pageAt)) {
    const lines = items.map((item) => csvLine(columns.map((column) => item[column])));
    if (lines.length > 0) yield lines.join("");
  }
}

/** Yields all items as a single page, in the same format as a normal response. */
async function* jsonText(first: Page, pageAt: PageAt): AsyncGenerator<string> {
  const { items: _, ...rest } = first;
  const end = JSON.stringify({ ...rest, ...("next" in first ? { next: null } : {}) });
  let separator = '{"items":[\n';
  for await (const items of pagesFrom(first, pageAt)) {
    if (items.length === 0) continue;
    yield separator + items.map((item) => JSON.stringify(item)).join(",\n");
    separator = ",\n";
  }
  yield `${separator === ",\n" ? "\n" : separator}]${end === "{}" ? "" : ","}${end.slice(1)}\n`;
}

async function* pagesFrom(first: Page, pageAt: PageAt): AsyncGenerator<Page["items"]> {
  let page = first;
  yield page.items;
  while (typeof page.next === "string") {
    // A local reader never applies backpressure, so yield to MQTT clients between pages.
    await nextTurn();
    page = await pageAt(page.next);
    yield page.items;
  }
}
