import assert from "node:assert/strict";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { EtcdClient, NodeLog } from "../../../src/server/cluster/mod.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { oneMachine, startEtcd } from "./cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const [writers, recordsEach] = [20, 80];

scenario(
  "a follower far behind gets each record once and in order, and watches only the end of the log",
  async () => {
    const site = await oneMachine(0);
    await using stack = new AsyncDisposableStack();
    stack.adopt(startEtcd(site, temporaryFolder("etcd")), (etcd) => etcd.stop());
    const client = new EtcdClient({ urls: [`http://${site.etcd}`], clock: systemClock, tls: null });
    stack.defer(() => client.close());
    const logOf = (node: number): NodeLog =>
      stack.adopt(new NodeLog({ client, node, clock: systemClock }), (log) => log.close());
    const numbers = Array.from({ length: recordsEach }, (_, number) => number);
    const write = async (node: number): Promise<void> => {
      const log = logOf(node);
      // One record is stored in parts, whose revisions are not records.
      for (const number of numbers) await log.append(Buffer.alloc(node + number === 0 ? 600_000 : 1, number), () => {});
    };
    await Promise.all(Array.from({ length: writers }, (_, node) => write(node)));
    let watchedRecords = 0;
    const stream = client.stream.bind(client);
    client.stream = (method, message, events) => {
      const onAnswer = (answer: Buffer<ArrayBuffer>): void => {
        watchedRecords += answer.toString("latin1").split("akasa/").length - 1;
        events.onAnswer(answer);
      };
      return stream(method, message, { ...events, onAnswer });
    };
    const follower = logOf(writers);
    const end = await follower.end();
    const received = Array.from({ length: writers }, (): unknown[] => []);
    await new Promise<void>((resolve, reject) => {
      follower.follow(0, {
        onRecord({ node, bytes, position }) {
          received[node]?.push(bytes.at(-1));
          if (position === end) resolve();
        },
        onLost: (reason) => reject(new Error(reason)),
      });
    });
    for (const ofNode of received) assert.deepEqual(ofNode, numbers);
    assert.ok(watchedRecords <= 1000, `${watchedRecords}`);
  },
  { within: 120_000 },
);
