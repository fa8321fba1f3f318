import { oneMachine, TestCluster } from "./cluster-processes.ts";
import { type Connect, Qos2States } from "../kit/qos2-states.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "retained QoS 2 messages beyond the queue's limit arrive once through moves between nodes and a failover",
  async () => {
    const site = await oneMachine(3);
    const limits = ["AKASA_MAX_IN_MEM_PENDING_MESSAGES=50", "AKASA_MAX_IN_DB_PENDING_MESSAGES=50"];
    await using nodes = await TestCluster.start({ ...site, at: (_, argv) => ["env", ...limits, ...argv] }, 5);
    const to =
      (index: number): Connect =>
      (options) =>
        nodes.client(index, options);
    const states = new Qos2States(3000);
    await states.retainAll(to(0));
    for (const index of [0, 1, 2, 0]) {
      await states.read(to(index), 200);
      await states.changeSome(to(1));
    }
    await states.read(to(2), 200, () => nodes.kill(2));
    await states.assertRest(to(0));
  },
  { within: 180_000 },
);
