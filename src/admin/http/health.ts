import type { Broker } from "../../server/broker/mod.ts";
import { type Build, type ProblemName, problemTable, type Reading } from "../problems/mod.ts";

/** The JSON response of /health. */
export interface Health {
  readonly status: "ok" | "not_ready" | "stopping" | "stopped";
  /** Why the status is not `ok`. */
  readonly reason?: string;
  /** Details of lasting problems. Absent if there are none. */
  readonly warnings?: readonly string[];
  readonly version: string;
  readonly node_id: string;
  readonly uptime_seconds: number;
  /** The current problems, without their subjects: /health is unauthenticated. Absent if there are none. */
  readonly problems?: readonly { readonly kind: ProblemName; readonly severity: string }[];
}

/** Returns the broker's health. A full or failing disk leaves it `ok`: clients must connect to fetch their queues. */
export async function healthOf(
  broker: Broker,
  build: Build,
  uptimeSeconds: number,
  read: () => Promise<Reading>,
): Promise<Health> {
  const reading = broker.state === "running" ? await read() : null;
  const { problems = [], warnings = [] } = reading ?? {};
  const kinds = [...new Set(problems.map(({ kind }) => kind))];
  return {
    ...statusOf(broker, reading),
    ...(warnings.length === 0 ? {} : { warnings }),
    version: build.version,
    node_id: build.nodeId,
    uptime_seconds: Math.round(uptimeSeconds * 1000) / 1000,
    ...(kinds.length === 0 ? {} : { problems: kinds.map((kind) => ({ kind, severity: problemTable[kind].severity })) }),
  };
}

function statusOf({ state, cluster }: Broker, reading: Reading | null): Pick<Health, "status" | "reason"> {
  switch (state) {
    case "running": {
      if (reading?.journal.folderLost === 1)
        return { status: "not_ready", reason: "data_dir was deleted, replaced or taken by another process" };
      const obstacle = cluster?.obstacle ?? null;
      const reason = cluster?.refusesLogins === true ? `${obstacle ?? "cut off"}; refusing new logins` : obstacle;
      return reason === null ? { status: "ok" } : { status: "not_ready", reason };
    }
    case "stopping":
      return { status: "stopping", reason: "the broker is shutting down and accepts no new connections" };
    case "stopped":
      return { status: "stopped", reason: "the broker has stopped" };
  }
}
