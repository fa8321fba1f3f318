import assert from "node:assert/strict";
import { test } from "node:test";
import { type Logger, silentLogger, systemClock } from "../../base/mod.ts";
import { testFolder } from "../../store/contract/journal-kind.ts";
import { BreakableStore } from "../../store/fuzz/breakable-store.ts";
import { noListener, StoreWriter } from "../../store/mod.ts";
import { startGrpcServer } from "../../../test/kit/grpc-server.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { NodeLog } from "./node-log.ts";
import { field, numberField } from "../etcd/protocol-buffers.ts";
import { ReplicatedWriter } from "./replicated-writer.ts";

test("a node with a full disk keeps recording for the other nodes, and accepts no new writes", async () => {
  // The log takes every record.
  const taken = Buffer.concat([...field(1, numberField(3, 8)), ...numberField(2, 1)]);
  await using etcd = await startGrpcServer(() => Promise.resolve(taken));
  using folder = testFolder();
  const store = await BreakableStore.open(folder.path);
  const common = { clock: systemClock, logger: silentLogger };
  const errors: string[] = [];
  const logger: Logger = { ...silentLogger, error: (message) => void errors.push(message) };
  const replica = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger });
  const client = new EtcdClient({ urls: [etcd.url], clock: systemClock, tls: null });
  const log = new NodeLog({ client, node: 0, clock: systemClock });
  const frames = { sent: () => [], arrived: () => null };
  const options = { ...common, log, logId: 1n, replica, run: "run", frames, onFenced: () => {} };
  const writer = await ReplicatedWriter.open(options, folder.path);
  const failing = Promise.withResolvers<void>();
  writer.listener = { ...noListener, failing: () => failing.resolve() };
  store.broken = new Error("IO error: 000005.log: No space left on device");
  replica.write([]);
  await failing.promise;
  for (let record = 0; record < 2; record++) {
    const written = Promise.withResolvers<void>();
    writer.listener = { ...noListener, written: () => written.resolve() };
    writer.write([{ shardIndex: 0, events: Buffer.alloc(0) }]);
    await written.promise;
  }
  assert.deepEqual([writer.refuses, writer.outOfRoom], [true, true]);
  await writer.close();
  // The log has what the disk did not take.
  assert.doesNotMatch(errors.join(), /lost/);
  client.close();
});
