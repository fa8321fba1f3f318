import type { StoredStream } from "./stored-stream.ts";
import { recordMatches, topicKeyOf } from "./stream-block.ts";
import type { StreamRequest, StreamResponse } from "./stream-request.ts";

/** Memory of one search, and of a topic without its text. A result ends at the first topic that does not fit. */
const searchBytesMax = 16 * 1024 * 1024;
const topicBytes = 100;

/** Scans a stream for the last message of each topic. */
export async function lastPerTopic(
  stream: StoredStream,
  { from, before, filter }: StreamRequest<"lastPerTopic">,
): Promise<StreamResponse<"lastPerTopic">> {
  const filterBytes = filter === null ? null : Buffer.from(filter);
  const last = new Map<string, number>();
  let [to, bytes] = [Math.min(before, stream.tail.committed.next), 0];
  for await (const records of stream.blocks.scan(Math.max(from, (await stream.first()).offset), to, filter)) {
    for (const record of records) {
      if (filterBytes !== null && !recordMatches(record, filterBytes)) continue;
      const key = topicKeyOf(record);
      if (!last.has(key)) bytes += topicBytes + key.length;
      if (bytes <= searchBytesMax || last.has(key)) last.set(key, record.offset);
      else to = Math.min(to, record.offset);
    }
  }
  return {
    offsets: Float64Array.from(last.values())
      .filter((offset) => offset < to)
      .toSorted(),
    to,
  };
}
