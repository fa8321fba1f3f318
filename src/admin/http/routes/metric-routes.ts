import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { Clock } from "../../../foundation/base/mod.ts";
import { historyNames, type MetricHistory } from "../../telemetry/mod.ts";
import { Problem } from "../problem.ts";
import { orNull } from "../schemas/schema-types.ts";

const historyQuery = Type.Object(
  {
    names: Type.Optional(Type.String({ description: `Comma-separated list of: ${historyNames.join(", ")}.` })),
    from: Type.Optional(
      Type.String({
        description: "A timestamp such as 2030-01-31T12:00:00Z, at most seven days ago. Default: an hour ago.",
      }),
    ),
    step: Type.Optional(Type.Integer({ minimum: 10, maximum: 86_400, description: "Seconds. Default 10." })),
  },
  { additionalProperties: false },
);

const Series = Type.Object({
  from: Type.String({ description: "Time of the first value." }),
  stepSeconds: Type.Number(),
  times: Type.Array(orNull(Type.Number()), {
    description:
      "When each value was sampled within its step, in milliseconds since the Unix epoch. Use these times for rates.",
  }),
  values: Type.Record(Type.String(), Type.Array(orNull(Type.Number())), {
    description: "Values by metric name. Null if there is no sample, for example before startup.",
  }),
});

/** Registers the /metrics route of the API, which serves the metric history. */
export function addMetricRoutes(api: FastifyInstance, history: MetricHistory, clock: Clock): void {
  api.get<{ Querystring: Static<typeof historyQuery> }>(
    "/metrics",
    {
      config: { role: "viewer" },
      schema: {
        summary: "Get the metric history",
        description: "Keeps 24 hours at 10 s resolution and 7 days at 60 s. Metrics are summed over their labels.",
        querystring: historyQuery,
        response: { 200: Series },
      },
    },
    async ({ query }) => {
      const names = query.names?.split(",") ?? historyNames;
      const unknown = names.find((name) => !(historyNames as readonly string[]).includes(name));
      if (unknown !== undefined) refuse("query.names", `a list of ${historyNames.join(", ")}`);
      const from = query.from === undefined ? clock.wallTime() - 3_600_000 : Date.parse(query.from);
      if (Number.isNaN(from)) refuse("query.from", "a timestamp such as 2030-01-31T12:00:00Z");
      const series = history.series(names, from, (query.step ?? 10) * 1000);
      return {
        from: new Date(series.from).toISOString(),
        stepSeconds: series.stepMilliseconds / 1000,
        times: series.times,
        values: series.values,
      };
    },
  );
}

function refuse(field: string, expected: string): never {
  throw new Problem("bad-request", `${field}: expected ${expected}`, { errors: [{ field, expected }] });
}
