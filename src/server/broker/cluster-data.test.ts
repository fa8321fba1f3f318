import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { EtcdClient, NodeLog, ReplicatedWriter } from "../cluster/mod.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { DiskStore, StoreWriter } from "../../storage/store/mod.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { startBroker } from "./start-broker.ts";

test("a cluster refuses the data of a broker without one, also if that has kept retained messages only", async () => {
  const folder = temporaryFolder("cluster-data");
  const listeners = { mqtt: { addr: "127.0.0.1:0" } };
  const broker = await startBroker(createConfig({ listeners, data_dir: folder, durability: "local", shards: 1 }));
  await broker.publish({ topic: "a", payload: "kept", qos: 1, retain: true });
  await broker.stop();
  const common = { clock: systemClock, logger: silentLogger };
  const store = await DiskStore.open(folder);
  const replica = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger: silentLogger });
  // Nobody is asked: the data is looked at first.
  const client = new EtcdClient({ urls: ["http://127.0.0.1:1"], clock: systemClock, tls: null });
  const log = new NodeLog({ client, node: 0, clock: systemClock });
  const frames = { sent: () => [], arrived: () => null };
  const options = { ...common, log, logId: 1n, replica, run: "run", frames, onFenced: () => {} };
  await assert.rejects(ReplicatedWriter.open(options, folder), /the data of a standalone broker/);
});
