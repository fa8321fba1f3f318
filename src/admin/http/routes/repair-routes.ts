import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import { acknowledgeRepairs, readRepairReports } from "../../../storage/archive/mod.ts";
import { type ConfiguredFiles, configOf } from "../files/configured-files.ts";

const report = Type.Object({
  name: Type.String({ description: "The directory in `data_dir/corrupt` that has the damaged files." }),
  time: Type.String(),
  lost: Type.String({ description: "The losses in English, or `nothing`." }),
  affected: Type.Object(
    {},
    {
      additionalProperties: Type.Array(Type.String()),
      description: "By kind of data: the clients that may have lost it, or the ranges of topics.",
    },
  ),
});

const response = { 200: Type.Object({ items: Type.Array(report) }) };

/** Registers the /repairs routes. */
export function addRepairRoutes(api: FastifyInstance, files: Pick<ConfiguredFiles, "control">): void {
  api.get(
    "/repairs",
    { config: { role: "admin" }, schema: { summary: "List the unacknowledged repairs of the store", response } },
    async () => ({ items: await readRepairReports(configOf(files).data_dir) }),
  );
  api.post(
    "/repairs/acknowledge",
    {
      config: { role: "admin" },
      schema: {
        summary: "Acknowledge the repairs of the store",
        description: "Ends the problem `storeRepaired`, and returns the reports. The damaged files are kept.",
        response,
      },
    },
    async () => ({ items: await acknowledgeRepairs(configOf(files).data_dir) }),
  );
}
