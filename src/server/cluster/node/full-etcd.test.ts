import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock, keepProcessAlive } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DiskStore } from "../../../storage/store/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { waitForSpace } from "./full-etcd.ts";
import { localNodeInfo } from "./node-info.ts";
import { ReplicaHealth } from "./replica-health.ts";

test("a node that was killed during a snapshot copy does not use that data while etcd is full", async () => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  await store.beginCopy(1n);
  await store.close();
  const common = { clock: systemClock, logger: silentLogger };
  const client = new EtcdClient({ urls: [], clock: systemClock, tls: null });
  let checks = 0;
  const retention: Parameters<typeof waitForSpace>[1] = {
    hasChecked: true,
    problem: null,
    get usage() {
      return { hasAlarm: checks++ < 3, usedBytes: 0, fileBytes: 0, quotaBytes: 0, isLeaderless: false };
    },
    get replica() {
      return null;
    },
    set replica(replica) {
      assert.equal(replica, null, "the log is applied to a part of a snapshot");
    },
  };
  const options = {
    ...common,
    config: createConfig({ data_dir: folder.path }),
    health: new ReplicaHealth(folder.path, common),
    about: localNodeInfo(systemClock),
    name: "mqtt-1",
    index: 0,
    client,
    servesOnly: false,
    isStopping: () => false,
  };
  await keepProcessAlive(() => waitForSpace(options, retention, 1n));
  client.close();
});
