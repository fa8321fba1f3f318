import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock, keepProcessAlive } from "../../../foundation/base/mod.ts";
import { KeySpace, sealValue } from "../../../../test/fixtures/store/stored-entries.ts";
import { positionEvent } from "../../../storage/store/mod.ts";
import { localNodeInfo } from "../node/node-info.ts";
import type { ClusterState } from "../node/membership.ts";
import { catchUp, type CatchUpDependencies } from "./catch-up.ts";

const positionKey = Buffer.of(KeySpace.position);
const event = positionEvent({ log: 1n, position: 1, lastSession: 0, lastBody: 0 });
const position = [positionKey, sealValue(positionKey, event)] as const;

test("a copy that a full disk interrupted is repeated in a reopened database", async () => {
  const steps: string[] = [];
  const noting = (step: string) => (): Promise<void> => {
    steps.push(step);
    return Promise.resolve();
  };
  const fill = (): Promise<void> => {
    steps.push("fill");
    return steps.lastIndexOf("begin") > 0 ? Promise.resolve() : Promise.reject(new Error("No space left on device"));
  };
  const database: CatchUpDependencies["database"] = {
    position: () => Promise.resolve(null),
    isEmpty: () => Promise.resolve(true),
    beginCopy: noting("begin"),
    fill,
    flush: noting("flush"),
  };
  const source = { ...localNodeInfo(systemClock), run: "run", isReady: true, unreached: [], lease: "1", revision: 1 };
  const state: ClusterState = {
    revision: 1,
    list: ["mqtt-1", "mqtt-2"].map((name) => ({ name, hasLeft: false })),
    nodes: new Map([[0, source]]),
    busy: new Set(),
    slots: new Map(),
    progress: new Map(),
    end: 1,
    log: 1n,
    homes: [],
    bansRevision: 0,
    refusals: [],
  };
  const relay: CatchUpDependencies["relay"] = { connected: [0], fetchCopy: (_, take) => take([position]) };
  const copying = catchUp({
    clock: systemClock,
    logger: silentLogger,
    isStopping: () => false,
    folder: "data",
    index: 1,
    database,
    log: { retainsAfter: () => Promise.resolve(false) },
    relay,
    membership: {
      read: () => Promise.resolve(state),
      note: () => Promise.resolve(),
      publishStatus: () => Promise.resolve(),
    },
    meet: () => {},
  });
  await keepProcessAlive(() => copying);
  assert.deepEqual(steps, ["begin", "fill", "begin", "fill", "flush"]);
});
