import assert from "node:assert/strict";
import { it } from "node:test";
import { crc32c, Reader, readRecordsBatch } from "@platformatic/kafka";
import { type KafkaRecord, RecordBatchWriter } from "./kafka-records.ts";

it("records are as others read them, whatever their lengths and times", () => {
  const times = [1_700_000_000_000, 1_700_000_000_063, 1_600_000_000_000, 9_000_000_000_000];
  const lengths = [0, 63, 64, 8191, 8192, 70_000];
  const records = times.flatMap((timestamp) =>
    lengths.map((length): KafkaRecord => {
      const text = Buffer.alloc(length, "ü");
      return { key: text, value: text, headers: [[Buffer.from("name"), text]], timestamp };
    }),
  );
  const writer = new RecordBatchWriter();
  for (const record of records) writer.add(record);
  const bytes = writer.finish({ producerId: 7n, producerEpoch: 3, sequence: 2 ** 31 - 1 }, crc32c);
  const { length, crc, lastOffsetDelta, firstTimestamp, maxTimestamp, firstSequence, ...batch } = readRecordsBatch(
    Reader.from(bytes),
  );
  assert.equal(length, bytes.length - 12);
  assert.equal(crc, crc32c(bytes.subarray(21)));
  assert.deepEqual([batch.producerId, batch.producerEpoch, firstSequence], [7n, 3, 2 ** 31 - 1]);
  assert.deepEqual([lastOffsetDelta, maxTimestamp], [records.length - 1, BigInt(Math.max(...times))]);
  const read = batch.records.map(({ key, value, headers, timestampDelta }) => {
    return { key, value, headers, timestamp: Number(firstTimestamp + timestampDelta) };
  });
  assert.deepEqual(read, records);
});
