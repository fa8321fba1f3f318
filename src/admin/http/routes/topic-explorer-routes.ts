import type { FastifyInstance, FastifyRequest } from "fastify";
import { type Static, Type } from "typebox";
import { pageItemsMax } from "../../../server/operations/mod.ts";
import { isStoredTopicName, isTopicName, qualified } from "../../../foundation/protocol/mod.ts";
import { mayReadPayloads } from "../auth/role.ts";
import { inTenant, tenantOfRequest } from "../auth/tenant-scope.ts";
import { Problem } from "../problem.ts";
import { SampleDecoder } from "../topics/sample-decoder.ts";
import { type ExplorerDependencies, type TopicExplorer, TopicExplorers } from "../topics/topic-explorer.ts";
import type { NumberedSample } from "../topics/topic-index.ts";
import { shownLevel, shownSample, topicSchemas, type Viewpoint } from "../topics/topic-schemas.ts";
import { ExpandedTree, type Row } from "../topics/tree-rows.ts";
import { checkFilter } from "./retained-routes.ts";
import type { Broker } from "../../../server/broker/mod.ts";

const leaseSeconds = Type.Optional(
  Type.Integer({ minimum: 30, maximum: 600, description: "Keep recording this long after the request. Default 30." }),
);

/** Allows 500 expanded levels with long names. */
const treeBytesMax = 4 * 1024 * 1024;

const pageFields = {
  leaseSeconds,
  parent: Type.Optional(Type.String({ description: "List the levels below this level. Default: the first levels." })),
  filter: Type.Optional(Type.String({ description: "Instead of levels, list the topics that match this filter." })),
  text: Type.Optional(Type.String({ description: "Instead of levels, list the topics that contain this text." })),
  payloads: Type.Optional(
    Type.Boolean({
      description: "Also search for `text` in recent and retained payloads. Requires the operator role.",
    }),
  ),
  retained: Type.Optional(Type.Boolean({ description: "Instead of levels, list the topics with a retained message." })),
  offset: Type.Optional(Type.Integer({ minimum: 0, description: "Index of the first row. Default 0." })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: pageItemsMax, description: "Rows at most. Default 100." })),
};

const treeQuery = Type.Object(pageFields, { additionalProperties: false });

const treeBody = Type.Object(
  {
    ...pageFields,
    expanded: Type.Optional(
      Type.Array(Type.String(), { maxItems: 500, description: "Levels whose children follow them as rows." }),
    ),
    locate: Type.Optional(Type.String({ description: "A level whose row index is returned as `located`." })),
  },
  { additionalProperties: false },
);

const format = "(base64|hex|gzip|text|json|cbor|msgpack|number|boolean|plain|sparkplug)";

const detailQuery = Type.Object(
  {
    topic: Type.String({ description: "A topic or level." }),
    leaseSeconds,
    after: Type.Optional(Type.Integer({ minimum: 0, description: "Cursor: `next` of the previous response." })),
    decode: Type.Optional(
      Type.String({
        pattern: `^(none|${format}(,${format}){0,7})$`,
        description: "Comma-separated formats as in a flow's `decode` step, or `none`. Default: detect the format.",
      }),
    ),
    flow: Type.Optional(Type.String({ description: "Decode like this flow, which may use a Protobuf schema." })),
  },
  { additionalProperties: false },
);

const lease =
  "The first request starts an index of the retained messages, the recently used topics and all new messages of one " +
  "tenant. The index is discarded 30 seconds after the last request, or after its `leaseSeconds`. " +
  "Payloads require the operator role.";

type Dependencies = ExplorerDependencies & { readonly broker: Broker; readonly valuesMax: number | null };

/** Registers /topics/tree and /topics/detail. */
export function addTopicExplorerRoutes(api: FastifyInstance, dependencies: Dependencies): void {
  const explorers = new TopicExplorers(dependencies);
  const open = (request: FastifyRequest, seconds: number | undefined): TopicExplorer =>
    explorers.open(tenantOfRequest(request) ?? null, seconds);
  const config = { role: "viewer", tenants: "scoped" } as const;
  const response = { 200: Type.Ref("TopicTree") };
  api.addHook("preClose", async () => explorers.stop());
  for (const schema of topicSchemas) api.addSchema(schema);
  const tree = async (request: FastifyRequest, page: Static<typeof treeBody>, field: string): Promise<object> => {
    if (page.filter !== undefined) checkFilter(page.filter, field);
    if (page.payloads === true && !mayReadPayloads(request.owner)) {
      throw new Problem("not-allowed", "payloads require the operator role");
    }
    const explorer = open(request, page.leaseSeconds);
    await explorer.refresh();
    const { rows, ...position } = await rowsOf(explorer, page);
    const viewpoint = viewpointOf(request, explorer, dependencies);
    const { root } = explorer.index;
    const items = rows.map(({ level, depth }) => ({ ...shownLevel(level, viewpoint), depth }));
    const totals = { topics: root.topics, retained: root.retained, rate: root.rate(viewpoint.elapsed) };
    return { items, ...position, ...totals, status: explorer.status };
  };
  api.get<{ Querystring: Static<typeof treeQuery> }>(
    "/topics/tree",
    {
      config,
      schema: { summary: "List topic levels with live totals", description: lease, querystring: treeQuery, response },
    },
    async (incoming) => tree(incoming, incoming.query, "query.filter"),
  );
  api.post<{ Body: Static<typeof treeBody> }>(
    "/topics/tree",
    {
      config: { ...config, isReadOnly: true },
      bodyLimit: treeBytesMax,
      schema: {
        summary: "List the rows of a partly expanded topic tree",
        description: lease,
        body: treeBody,
        response,
      },
    },
    async (incoming) => tree(incoming, incoming.body, "body.filter"),
  );
  api.get<{ Querystring: Static<typeof detailQuery> }>(
    "/topics/detail",
    {
      config,
      schema: {
        summary: "Get a topic's totals, recent messages and retained message",
        description: lease,
        querystring: detailQuery,
        response: { 200: Type.Ref("TopicDetail") },
      },
    },
    async (incoming) => {
      if (incoming.query.flow !== undefined && incoming.owner?.tenant !== undefined) {
        throw new Problem("not-allowed", "an account that is limited to a tenant cannot use flows");
      }
      return detailOf(incoming, open(incoming, incoming.query.leaseSeconds), dependencies);
    },
  );
}

function viewpointOf({ owner }: FastifyRequest, { elapsed }: TopicExplorer, { clock }: Dependencies): Viewpoint {
  return { mayReadPayloads: mayReadPayloads(owner), elapsed, wallTime: clock.wallTime() };
}

interface Rows {
  readonly rows: readonly Row[];
  readonly offset: number;
  readonly total: number;
  readonly located: number | null;
}

async function rowsOf(explorer: TopicExplorer, page: Static<typeof treeBody>): Promise<Rows> {
  const { parent, filter, text, retained, offset = 0, limit = 100, expanded = [], locate } = page;
  const { index } = explorer;
  const payloads = page.payloads === true && text !== undefined && text !== "";
  const isSearch = filter !== undefined || text !== undefined || retained === true;
  const found = isSearch ? await explorer.search({ filter, text, retained, payloads }) : null;
  const wanted = locate === undefined ? null : index.find(locate);
  if (found !== null) {
    const rows = found.slice(offset, offset + limit).map((level) => ({ level, depth: 0 }));
    const at = wanted === null ? -1 : found.indexOf(wanted);
    return { rows, offset, total: found.length, located: at < 0 ? null : at };
  }
  const top = parent === undefined ? index.root : index.find(parent);
  if (top === null) return { rows: [], offset, total: 0, located: null };
  const tree = new ExpandedTree(
    top,
    expanded.flatMap((path) => index.find(path) ?? []),
  );
  const at = wanted === null ? -1 : tree.indexOf(wanted);
  return { rows: tree.slice(offset, limit), offset, total: tree.size, located: at < 0 ? null : at };
}

async function detailOf(
  request: FastifyRequest<{ Querystring: Static<typeof detailQuery> }>,
  explorer: TopicExplorer,
  dependencies: Dependencies,
): Promise<object> {
  const { topic, after, decode, flow } = request.query;
  const broker = inTenant(dependencies.broker, request);
  const isValid = isTopicName(topic) && isStoredTopicName(qualified(tenantOfRequest(request), topic));
  if (isValid && mayReadPayloads(request.owner)) explorer.follow(topic, request.query.leaseSeconds);
  await explorer.refresh();
  const viewpoint = viewpointOf(request, explorer, dependencies);
  const level = explorer.index.find(topic);
  const totals = level === null ? null : shownLevel(level, viewpoint);
  const history = level?.history.filter(({ id }) => id > (after ?? 0)) ?? [];
  const page = isValid && after === undefined ? await broker.call("retainedSamples", { topic }) : null;
  const retained = page?.items[0]?.sample;
  const formats = decode?.split(",") ?? [];
  const decoder = new SampleDecoder(broker, explorer.index, topic, {
    flow,
    formats,
    valuesMax: dependencies.valuesMax,
  });
  const shown = async (message: NumberedSample): Promise<object> => {
    const decoded = viewpoint.mayReadPayloads && decode !== "none" ? await decoder.decode(message.sample) : null;
    return { ...shownSample(message, viewpoint), ...(decoded === null ? {} : { decoded }) };
  };
  const shownRetained = retained === undefined ? null : await shown({ id: 0, position: 0, sample: retained });
  const messages: object[] = [];
  // The newest messages get the decoding budget. Viewers cannot trace messages, so they get only the last message.
  for (const message of history.slice(viewpoint.mayReadPayloads ? 0 : -1).toReversed()) {
    messages.unshift(await shown(message));
  }
  const next = Math.max(after ?? 0, ...history.map(({ id }) => id));
  return { level: totals, messages, retained: shownRetained, next, status: explorer.status };
}
