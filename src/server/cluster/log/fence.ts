// A fence overwrites a node's log key, so that all further appends by the node's current incarnation fail. Its value is
// a zero byte, optionally followed by the position of the node's latest record, which thereby survives a compaction.
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { decoded, encoded, readKeys, unchangedSince } from "../etcd/etcd-keys.ts";
import type { LogEntry } from "./log-messages.ts";

/** The first byte of a fence. */
export const fenceKind = 0;

/** A fence without a position, for the JSON gateway. */
export const fenceValue: string = encoded(Buffer.of(fenceKind));

const fenceBytes = 9;

/** An upper bound for the position of the latest record that was written to the entry's key, not counting fences. */
export function latestRecordIn({ value, revision }: Omit<LogEntry, "key">): number {
  return value[0] === fenceKind && value.length === fenceBytes ? Number(value.readBigUInt64BE(1)) : revision;
}

/** Returns the transaction operation that writes a fence to a log key. @throws EtcdUnavailable, EtcdError */
export async function fenceOperation(client: Pick<EtcdClient, "call">, logKey: string): Promise<object> {
  const key = encoded(logKey);
  const [entry] = await readKeys(client, logKey);
  const revision = entry?.mod_revision ?? "0";
  const fence = Buffer.alloc(fenceBytes, fenceKind);
  fence.writeBigUInt64BE(BigInt(latestRecordIn({ value: decoded(entry?.value), revision: Number(revision) })), 1);
  return {
    request_txn: {
      compare: [unchangedSince(logKey, revision)],
      success: [{ request_put: { key, value: encoded(fence) } }],
      // The node has appended since. It is fenced all the same.
      failure: [{ request_put: { key, value: fenceValue } }],
    },
  };
}
