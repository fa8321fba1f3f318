// State records: small JSON values in which flows and bridges keep their state. A record belongs to an in-process
// session, so it is replicated, exported, handed off and deleted together with that session.
//
// Formats 1 to 3 and log version 1 have no such events. They hold a record as a subscription whose filter encodes it.
import { eventHead, numberBytes } from "./event-type.ts";

/** The kinds of records. An event has the index. */
export const recordKinds = ["flow", "bridge"] as const;

/** A session has a set of records, so a record is identified by its content. */
export interface StateRecord {
  readonly kind: (typeof recordKinds)[number];
  /** JSON of at most {@link recordBytesMax} bytes. */
  readonly value: string;
}

/** The size of the largest value whose filter fits the two-byte length of a string. */
export const recordBytesMax = 49_137;

/** The options byte of all subscriptions of in-process clients: QoS 1, Retain As Published, no retained messages. */
export const localSubscriptionOptions = 0x29;

/** Offset of the kind in a `recorded` or `unrecorded` event. The value follows. */
const recordKindAt = eventHead + numberBytes;

const prefixOf = (kind: StateRecord["kind"]): string => `$SYS/${kind}-record/`;

/** Returns true for the sessions of flows and bridges, which network clients cannot use. */
export function isFlowSession(clientId: string): boolean {
  return clientId.startsWith("$flow/") || clientId.startsWith("$bridge/");
}

/** Returns the filter that stands for a record in older formats. Clients cannot publish to a matching topic. */
export function filterOfRecord({ kind, value }: StateRecord): string {
  return prefixOf(kind) + Buffer.from(value).toString("base64url");
}

/** The inverse of {@link filterOfRecord}; null for any other filter. Network clients may use such filters too. */
export function recordOfFilter(filter: string): StateRecord | null {
  const kind = recordKinds.find((each) => filter.startsWith(prefixOf(each)));
  if (kind === undefined) return null;
  return { kind, value: Buffer.from(filter.slice(prefixOf(kind).length), "base64url").toString() };
}

/** Decodes the record of the `recorded` or `unrecorded` event from `at` to `end`. */
export function readStateRecord(bytes: Buffer, at: number, end: number): StateRecord {
  const kind = recordKinds[bytes[at + recordKindAt] as number] ?? "flow";
  return { kind, value: bytes.toString("utf8", at + recordKindAt + 1, end) };
}
