import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as kafka from "@platformatic/kafka";
import { RecordSender, type TopicRecord } from "./kafka-sender.ts";

/** It does not sleep. */
const library = { ...kafka, sleep: () => Promise.resolve() } as typeof kafka;

/** What the leader of a partition answers to a batch of so many records, with the sequence of the first. */
type Answer = (partition: number, sequence: number, count: number) => number;

const codes = { none: 0, notEnoughReplicas: 19, tooLarge: 10, duplicate: 46 } as const;

/** A cluster with one topic of three partitions. */
function clusterThat(answer: Answer, { produceVersion = 11, hung = -1 } = {}) {
  const partitions = [0, 1, 2].map((leader) => ({ leader }));
  const answered = (bytes: Buffer): object => {
    // Each batch begins with eight zeros, its length and the epoch -1; the partition's number stands in front.
    const partitionResponses = [0, 1, 2].flatMap((index) => {
      const at = startOfBatch(bytes, index, produceVersion >= 9);
      if (at < 0) return [];
      const errorCode = answer(index, bytes.readInt32BE(at + 53), bytes.readInt32BE(at + 57));
      return [{ index, errorCode, errorMessage: null }];
    });
    return { responses: [{ name: "t", partitionResponses }] };
  };
  const connectionOf = (leader: number): object => ({
    send(_key: number, _version: number, create: () => kafka.Writer, ...rest: unknown[]) {
      const callback = rest.at(-1) as (error: null, response: object) => void;
      const response = answered(create().buffer);
      if (leader !== hung) callback(null, response);
    },
  });
  return {
    listApis: () => Promise.resolve([{ name: "Produce", minVersion: 0, maxVersion: produceVersion }]),
    initIdempotentProducer: () => Promise.resolve({ producerId: 1n, producerEpoch: 0 }),
    metadata: () => Promise.resolve({ topics: new Map([["t", { partitionsCount: 3, partitions }]]) }),
    connectToBrokers: (leaders: readonly number[]) => {
      return Promise.resolve(new Map(leaders.map((leader) => [leader, connectionOf(leader)])));
    },
    clearMetadata: () => {},
  } as unknown as kafka.Producer;
}

function startOfBatch(bytes: Buffer, partition: number, isCompact: boolean): number {
  for (let at = 4; at + 61 <= bytes.length; at++) {
    const isBatch = bytes.readBigInt64BE(at) === 0n && bytes.readInt32BE(at + 12) === -1 && bytes[at + 16] === 2;
    if (!isBatch) continue;
    // Between the two stands the length: four bytes, or one to three that are compact.
    const before = isCompact ? [1, 2, 3].map((length) => at - length - 4) : [at - 8];
    if (before.some((place) => place >= 0 && bytes.readInt32BE(place) === partition)) return at;
  }
  return -1;
}

/** Two records for each partition. */
const records: readonly TopicRecord[] = (() => {
  const made: TopicRecord[] = [];
  const counts = [0, 0, 0];
  for (let key = 0; made.length < 6; key++) {
    const partition = (library.murmur2(`${key}`, true) & 0x7f_ff_ff_ff) % 3;
    if ((counts[partition] as number)++ >= 2) continue;
    made.push({ topic: "t", key: `${key}`, group: "", value: Buffer.from(`p${partition}`), headers: [], timestamp: 1 });
  }
  return made;
})();

const ofPartition = (partition: number): readonly TopicRecord[] =>
  records.filter(({ value }) => Buffer.from(value).toString() === `p${partition}`);

const { signal } = new AbortController();

describe("records for several partitions", () => {
  it("stay written if another partition fails, and that one is asked again with the same numbers", async () => {
    const asked: string[] = [];
    const cluster = clusterThat((partition, sequence) => {
      asked.push(`${partition} from ${sequence}`);
      return partition === 1 ? codes.notEnoughReplicas : codes.none;
    });
    const sender = await RecordSender.open(cluster, library);
    const { written, refused, failure } = await sender.send(records, signal);
    assert.deepEqual(written, new Set([...records].filter((record) => !ofPartition(1).includes(record))));
    assert.equal(refused.size, 0);
    assert.match(String(failure), /fewer in-sync replicas/);
    assert.deepEqual(asked.toSorted(), ["0 from 0", ...Array<string>(12).fill("1 from 0"), "2 from 0"]);
  });

  it("are halved only if one is refused", async () => {
    const [refusedOne] = ofPartition(2);
    const cluster = clusterThat((partition, sequence, count) => {
      return partition === 2 && (count > 1 || sequence === 0) ? codes.tooLarge : codes.none;
    });
    let first = true;
    // The second record of the partition comes with the same number as the first one, which was not taken.
    const taking = clusterThat((partition, _sequence, count) => {
      if (partition !== 2 || (count === 1 && !first)) return codes.none;
      if (count === 1) first = false;
      return codes.tooLarge;
    });
    const all = await (await RecordSender.open(cluster, library)).send(records, signal);
    assert.deepEqual([...all.refused.keys()], ofPartition(2));
    const { written, refused, failure } = await (await RecordSender.open(taking, library)).send(records, signal);
    assert.deepEqual([written.size, [...refused.keys()], failure], [5, [refusedOne], null]);
  });

  it("count as written if only the response was lost, and sending continues after them", async () => {
    const asked: number[] = [];
    const cluster = clusterThat(
      (_partition, sequence) => {
        asked.push(sequence);
        return codes.duplicate;
      },
      { produceVersion: 7 },
    );
    const sender = await RecordSender.open(cluster, library);
    assert.equal((await sender.send(records, signal)).written.size, 6);
    await sender.send(records, signal);
    assert.deepEqual(asked, [0, 0, 0, 2, 2, 2]);
  });

  it("are reported as far as they are written when a leader does not respond before the timeout", async () => {
    const stop = new AbortController();
    const answer: Answer = (partition) => {
      if (partition === 2) setImmediate(() => stop.abort(new Error("over")));
      return codes.none;
    };
    const sender = await RecordSender.open(clusterThat(answer, { hung: 0 }), library);
    const { written, failure } = await sender.send(records, stop.signal);
    assert.deepEqual([written, String(failure)], [new Set([...ofPartition(1), ...ofPartition(2)]), "Error: over"]);
  });
});
