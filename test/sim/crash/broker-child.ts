// A broker in a process of its own that waits, with everything loaded, until it is told its data folder.
import { useBuiltThreads } from "../../kit/built-threads.ts";
import { startBroker } from "../../../src/server/broker/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import { transportUnderTest } from "../../kit/transport-under-test.ts";
import { keyedPurge, keyedSettings } from "../../system/cluster/history/keyed-workload.ts";

useBuiltThreads();

process.once("message", ({ folder, shards }: { readonly folder: string; readonly shards: number }) => {
  const listeners = { mqtt: { addr: "127.0.0.1:0" } };
  const streams = { ...keyedSettings.streams, all: { filter: "t/#" } };
  // No job times out, so the restart itself must release the jobs that workers held.
  const queues = { ...keyedSettings.queues, jobs: { filter: "t/#", ack_timeout_seconds: 86_400 } };
  const store = { durability: "local", data_dir: folder, streams, queues } as const;
  const config = createConfig({ ...transportUnderTest(), listeners, ...store, shards });
  startBroker(config).then(
    async (broker) => {
      // The next kill may interrupt the rewrite of the stream.
      let purge = await broker.call("purgeStream", keyedPurge);
      // An operation gives up after five seconds, which a slow disk can exceed.
      while (!purge.ok && purge.cause === "unavailable") purge = await broker.call("purgeStream", keyedPurge);
      return process.send?.(purge.ok ? { port: broker.listeners[0]?.port } : { error: purge.error });
    },
    (error: unknown) => process.send?.({ error: String(error) }),
  );
});
process.once("disconnect", () => process.exit());
