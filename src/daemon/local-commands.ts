import type { Socket } from "node:net";
import { existsSync } from "node:fs";
import { type LogFeed, packageVersion, systemClock } from "../base/mod.ts";
import type { Broker } from "../broker/mod.ts";
import type { Admin, ConfigControl, LocalApi } from "../http/mod.ts";
import { openControlChannel } from "./control-channel.ts";

/** Dependencies of {@link serveLocalCommands}. */
export interface LocalCommandDependencies {
  readonly broker: Broker;
  /** Null if the broker has no HTTP listener. */
  readonly admin: Admin | null;
  readonly control: ConfigControl;
  readonly log: LogFeed;
}

/**
 * Lets commands on this machine use the API. If the HTTP listener has no API, the first command loads it. A failure is
 * only logged: the broker must also start on a full disk.
 */
export async function serveLocalCommands({
  admin,
  ...services
}: LocalCommandDependencies): Promise<{ stop(): Promise<void> }> {
  const { log: logger } = services;
  const { data_dir, durability, managed_files, node_id: nodeId } = services.control.current;
  let channel: Disposable | null = null;
  let own: Promise<LocalApi> | null = null;
  const startOwn = async (): Promise<LocalApi> =>
    (await import("../http/mod.ts")).startLocalApi(
      { ...services, logger, nodeId, version: packageVersion() },
      admin?.read ?? null,
    );
  const accept = async (socket: Socket): Promise<void> => {
    const serve = admin?.serveLocal ?? (await (own ??= startOwn())).serveLocal;
    serve(socket);
  };
  // The directory of a broker in memory may be in use by another broker.
  if ((durability !== "memory" || managed_files) && existsSync(data_dir)) {
    try {
      const { file: configFile } = services.control;
      channel = await openControlChannel(data_dir, { configFile, clock: systemClock, logger, accept });
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      logger.warn("local commands need an API key: the key file could not be created", { reason });
    }
  }
  return {
    async stop() {
      channel?.[Symbol.dispose]();
      // The channel has already logged a failed start.
      await (await own?.catch(() => null))?.stop();
    },
  };
}
