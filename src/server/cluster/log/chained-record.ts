// A log value that names the previous write to its key. A compaction keeps the latest value of each key, and a replica
// that has applied the previous write can then tell that it lacks no other record of that node.

/** The first byte of a chained record. The revision of the previous write (6) and the record follow. */
export const chainedKind = 3;

/** Offset of the record in the value. */
export const chainedHeadBytes = 7;

/** Returns the value for a record that overwrites the revision `previous`. */
export function chained(record: Buffer, previous: number): Buffer {
  const head = Buffer.alloc(chainedHeadBytes, chainedKind);
  head.writeUIntBE(previous, 1, 6);
  return Buffer.concat([head, record]);
}

/** Returns the revision that a value has overwritten; null unless the value is a chained record. */
export function previousWriteOf(value: Buffer): number | null {
  return value[0] === chainedKind ? value.readUIntBE(1, 6) : null;
}
