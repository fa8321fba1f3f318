import { field, FieldReader, numberField, type Pieces } from "../etcd/protocol-buffers.ts";

// The gRPC messages that the log exchanges with etcd. The numbers are field numbers in etcd's rpc.proto and kv.proto.
// All other requests use the JSON gateway, which costs etcd many times as much CPU.

/** A log key with its value at one revision. */
export interface LogEntry {
  readonly key: string;
  readonly value: Buffer;
  readonly revision: number;
}

/** `KeyValue` */
const Entry = { key: 1, revision: 3, value: 5 } as const;

/** `Compare.target` MOD: the revision of the last modification. */
const changed = 2;

/** `TxnRequest`: compare-and-swap. Overwrites a key if it was last modified at `revision`; otherwise reads the key. */
export function overwrite(key: string, value: Uint8Array, revision: number): Pieces {
  return [...putIf({ key, revision }, key, value), ...field(3, field(1, field(1, key)))];
}

/** `TxnRequest`: writes a key if the guard key was last modified at the guard's revision. */
export function putIf(guard: Omit<LogEntry, "value">, key: string, value: Uint8Array): Pieces {
  const compare = [...numberField(2, changed), ...field(3, guard.key), ...numberField(6, guard.revision)];
  return [...field(1, compare), ...field(2, field(2, put(key, value)))];
}

/** The response to {@link overwrite}. */
export interface Overwritten {
  readonly succeeded: boolean;
  /** etcd's revision. On success, this is the revision of the write. */
  readonly revision: number;
  /** Raft term of the leader that handled the request. */
  readonly term: number;
  /** The key's current entry if the comparison failed; null otherwise, or if the key does not exist. */
  readonly found: LogEntry | null;
}

/** Reads a `TxnResponse`. */
export function readOverwritten(answer: Buffer): Overwritten {
  let succeeded = false;
  let head = { revision: 0, term: 0 };
  let found: LogEntry | null = null;
  for (const fields = new FieldReader(answer); fields.next();) {
    if (fields.field === 1) head = readHeader(fields.bytes);
    if (fields.field === 2) succeeded = fields.value === 1;
    // `ResponseOp` with a `RangeResponse` with a `KeyValue`.
    if (fields.field !== 3) continue;
    const entry = inner(inner(fields.bytes, 1), 2);
    if (entry !== null) found = readEntry(entry);
  }
  return { succeeded, ...head, found };
}

/** `PutRequest` */
function put(key: string, value: Uint8Array): Pieces {
  return [...field(1, key), ...field(2, [value])];
}

/** `RangeRequest`: reads a key at a revision. @param from see {@link modified} */
export function entryAt(key: string, revision: number, from: "member" | "quorum"): Pieces {
  return [...field(1, key), ...numberField(4, revision), ...numberField(7, Number(from === "member"))];
}

/** `RangeRequest`: finds the most recently modified key in a range, without its value. */
export function newest({ from, to }: KeyRange): Pieces {
  const [descending, byChange] = [2, 3];
  const order = [...numberField(5, descending), ...numberField(6, byChange)];
  return [...field(1, from), ...field(2, to), ...numberField(3, 1), ...order, ...numberField(8, 1)];
}

/** Returns the first entry of a `RangeResponse`, or null if it is empty. */
export function readFirst(answer: Buffer): LogEntry | null {
  const entry = inner(answer, 2);
  return entry === null ? null : readEntry(entry);
}

/**
 * `RangeRequest`: reads the keys that were modified after the revision `after`, as they were at the revision `at`.
 * @param at 0 for the current revision
 * @param from `member` needs no quorum, but fails if the member has not reached `at`
 */
export function modified(keys: KeyRange, after: number, at: number, from: "member" | "quorum"): Pieces {
  const options = [...numberField(4, at), ...numberField(7, Number(from === "member")), ...numberField(10, after + 1)];
  return [...field(1, keys.from), ...field(2, keys.to), ...options];
}

/** Log entries in the order of their revisions, as of an etcd revision. */
export interface LogEntries {
  readonly entries: readonly LogEntry[];
  readonly revision: number;
}

/** Reads a `RangeResponse`. The revision is etcd's current revision. */
export function readRange(answer: Buffer): LogEntries {
  const entries: LogEntry[] = [];
  let revision = 0;
  for (const fields = new FieldReader(answer); fields.next();) {
    if (fields.field === 1) revision = readHeader(fields.bytes).revision;
    if (fields.field === 2) entries.push(readEntry(fields.bytes));
  }
  return { entries: entries.toSorted((one, other) => one.revision - other.revision), revision };
}

/** `TxnRequest`: reads the changes of the `count` revisions that follow `after`. */
export function history(keys: KeyRange, after: number, count: number): Pieces {
  const read = (revision: number): Pieces => field(2, field(1, modified(keys, revision - 1, revision, "quorum")));
  return Array.from({ length: count }, (_, index) => read(after + 1 + index)).flat();
}

/** Reads the response to {@link history}. */
export function readHistory(answer: Buffer): LogEntries {
  const entries: LogEntry[] = [];
  let revision = 0;
  for (const fields = new FieldReader(answer); fields.next();) {
    if (fields.field === 1) revision = readHeader(fields.bytes).revision;
    const range = fields.field === 3 ? inner(fields.bytes, 1) : null;
    if (range !== null) entries.push(...readRange(range).entries);
  }
  return { entries, revision };
}

/** Keys with one prefix. */
export interface KeyRange {
  readonly from: string;
  /** Exclusive end of the range. */
  readonly to: string;
}

/** `WatchRequest`: all changes of keys with a prefix, from this revision on. */
export function watch({ from, to }: KeyRange, revision: number): Pieces {
  const inFragments = numberField(8, 1);
  return field(1, [...field(1, from), ...field(2, to), ...numberField(3, revision), ...inFragments]);
}

/** One response of a watch. */
export interface Watched {
  readonly entries: readonly LogEntry[];
  /** True if the start revision of the watch has been compacted. */
  readonly isCompacted: boolean;
  /** True if etcd has ended or rejected the watch, for example because of an expired token. */
  readonly isCanceled: boolean;
}

/** Reads a `WatchResponse`. */
export function readWatched(answer: Buffer): Watched {
  const entries: LogEntry[] = [];
  let isCompacted = false;
  let isCanceled = false;
  for (const fields = new FieldReader(answer); fields.next();) {
    if (fields.field === 4) isCanceled = fields.value > 0;
    if (fields.field === 5) isCompacted = fields.value > 0;
    if (fields.field !== 11) continue;
    const entry = inner(fields.bytes, 2);
    if (entry !== null) entries.push(readEntry(entry));
  }
  return { entries, isCompacted, isCanceled };
}

/** `ResponseHeader` */
function readHeader(header: Buffer): Pick<Overwritten, "revision" | "term"> {
  const head = { revision: 0, term: 0 };
  for (const fields = new FieldReader(header); fields.next();) {
    if (fields.field === 3) head.revision = fields.value;
    if (fields.field === 4) head.term = fields.value;
  }
  return head;
}

/** A member's view of the Raft leader. */
export interface MemberStatus {
  readonly hasLeader: boolean;
  /** The Raft term. */
  readonly term: number;
}

/** Reads a `StatusResponse`. */
export function readStatus(answer: Buffer): MemberStatus {
  const status = { hasLeader: false, term: 0 };
  for (const fields = new FieldReader(answer); fields.next();) {
    if (fields.field === 4) status.hasLeader = fields.value > 0;
    if (fields.field === 6) status.term = fields.value;
  }
  return status;
}

/** Returns the nested message in a field, or null if the field is absent. */
function inner(message: Buffer | null, number: number): Buffer | null {
  if (message === null) return null;
  for (const fields = new FieldReader(message); fields.next();) if (fields.field === number) return fields.bytes;
  return null;
}

function readEntry(message: Buffer): LogEntry {
  let key = "";
  let value = Buffer.alloc(0);
  let revision = 0;
  for (const fields = new FieldReader(message); fields.next();) {
    if (fields.field === Entry.key) key = fields.bytes.toString();
    if (fields.field === Entry.revision) revision = fields.value;
    if (fields.field === Entry.value) value = fields.bytes as Buffer<ArrayBuffer>;
  }
  return { key, value, revision };
}
