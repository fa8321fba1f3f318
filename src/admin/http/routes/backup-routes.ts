import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import type { Clock, Logger } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { type Config, durabilityLevels } from "../../../foundation/config/mod.ts";
import { localOwner } from "../auth/local-commands.ts";
import { BackupOutcomes, downloadIdIn } from "../files/backup-outcomes.ts";
import { backupOf, removeCopies } from "../files/backup.ts";
import { type ConfiguredFiles, configOf, notConfigured } from "../files/configured-files.ts";
import { Downloads } from "../files/downloads.ts";
import { Problem } from "../problem.ts";

/** Maximum concurrent backups. Each runs in its own thread. */
const backupsMax = 4;

/** Time that the client has to read each 256 KiB chunk. */
const readTimeoutSeconds = 60;

/** How a running broker was started. With it, a local command finds the same files as the broker. */
export interface BrokerOrigin {
  /** The working directory. */
  readonly directory: string;
  /** The configuration file, or null. */
  readonly file: string | null;
  /** The `AKASA_` variables, which may contain secrets. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** See {@link backupObstacle}. */
  readonly storeObstacle: string | null;
  readonly clusterBans: string;
}

/** Registers the /backup routes. */
export function addBackupRoutes(
  api: FastifyInstance,
  files: Pick<ConfiguredFiles, "control" | "clock">,
  logger: Logger,
  broker: Pick<Broker, "cluster"> & Partial<Pick<Broker, "call" | "clusterBans">> = { cluster: null },
): void {
  const downloads = new Downloads(api);
  const outcomes = new BackupOutcomes(api);
  let running = 0;
  // Remove leftover copies at startup, because the next backup may never come and they pin the disk space of deleted
  // tables. This broker holds the data directory by now, so no other process has a backup in it.
  const started = files.control?.current;
  const cleaned = started !== undefined && storesAnything(started) ? removeCopies(started) : Promise.resolve();
  api.addHook("onClose", () => cleaned);
  api.get("/backup/origin", { config: { role: "admin" }, schema: { hide: true } }, async ({ owner }) => {
    if (owner !== localOwner) throw new Problem("not-allowed", "only a command on the broker's machine can do this");
    logger.info("complete backup requested");
    return {
      directory: process.cwd(),
      file: files.control?.file ?? null,
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => name.startsWith("AKASA_"))),
      storeObstacle: backupObstacle(configOf(files), broker),
      clusterBans: broker.clusterBans ?? "",
    } satisfies BrokerOrigin;
  });
  api.get(
    "/backup",
    {
      config: { role: "admin" },
      schema: {
        summary: "Download a consistent backup of the store, for akasa import",
        description: [
          "Newline-delimited JSON in the format of akasa export. Empty lines are keep-alives. A backup is",
          `complete only if its last line is \`{"kind":"end"}\`. If that line also has \`missing\`, the listed messages were`,
          "missing or corrupt in the store. A backup without an end line is truncated; see the log. The backup is aborted",
          "if the client reads less than 256 KiB per minute. With `?id=NAME`, `GET /backup/outcome` reports the result.",
        ].join("\n"),
        produces: ["application/x-ndjson"],
        response: { 200: Type.String() },
      },
    },
    async (request, reply) => {
      const id = downloadIdIn(request.query);
      let missing = 0;
      outcomes.record(id, "running");
      reply.raw.once("close", () => {
        const isWhole = reply.statusCode === 200 && reply.raw.writableFinished;
        outcomes.record(id, isWhole ? (missing > 0 ? "incomplete" : "complete") : "aborted", missing);
      });
      const config = configOf(files);
      const obstacle = backupObstacle(config, broker);
      if (obstacle !== null) throw notConfigured(obstacle);
      if (durabilityLevels(config).includes("interval") && (await broker.call?.("flushStore", null)) !== true) {
        throw new Problem("busy", "the latest changes cannot be written to the store; see the broker log");
      }
      // Await first: checking and incrementing `running` must happen in the same turn.
      await cleaned;
      if (running >= backupsMax) throw new Problem("busy", `${backupsMax} backups are already running`);
      // This route applies its own timeout to slow clients.
      request.raw.socket.setTimeout(0);
      const abort = (): void => {
        lines.destroy(new Error(`the client read less than 256 KiB in ${readTimeoutSeconds} s`));
      };
      const chunks = backupOf(config, files.clock, logger, (lost) => (missing = lost));
      const lines = downloads.begin(reply, withReadTimeout(chunks, files.clock, abort));
      running++;
      const caller = { user: request.owner?.name, address: request.clientAddress };
      logger.info("backup started", caller);
      lines.once("close", () => {
        running--;
        logger.info("backup ended", { ...caller, complete: lines.readableEnded });
      });
      // The client sees only a truncated response, so log the reason.
      lines.once("error", ({ message }) => logger.error("backup aborted", { ...caller, problem: message }));
      return reply.type("application/x-ndjson").send(lines);
    },
  );
}

/** Returns why this node has no data to back up, or null. */
export function backupObstacle(config: Config, { cluster }: Pick<Broker, "cluster">): string | null {
  if (!storesAnything(config)) return "durability is memory: the broker stores nothing";
  const isStateless = cluster?.nodes.some(({ name, stores }) => name === cluster.node && !stores) === true;
  return isStateless ? "this node is stateless; request the backup from a storage node" : null;
}

function storesAnything(config: Config): boolean {
  return durabilityLevels(config).some((level) => level !== "memory");
}

/** Passes the chunks through, and calls `abort` if the consumer does not request the next chunk in time. */
async function* withReadTimeout<Chunk>(
  chunks: AsyncIterable<Chunk>,
  clock: Clock,
  abort: () => void,
): AsyncGenerator<Chunk> {
  for await (const chunk of chunks) {
    const timer = clock.after(readTimeoutSeconds * 1000, abort);
    try {
      yield chunk;
    } finally {
      timer.cancel();
    }
  }
}
