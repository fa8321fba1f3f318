// The messages between a shard and a rule's thread. A batch travels as one buffer and rows of primitive values, because
// cloning an object or a buffer for each message takes longer than most modules.
import { copyBytes, errorSummary, type Fault, type LogFields } from "../../../foundation/base/mod.ts";
import type { Qos } from "../../../foundation/protocol/mod.ts";
import { GuestTrap, type TrapReason } from "../wasm/guest.ts";
import type { GuestMessage, GuestResult } from "../wasm/guest-message.ts";

/** An input message of a rule's thread. The user name and the tenant are empty if there is none. */
export interface ThreadMessage extends GuestMessage {
  readonly userName: string;
  readonly tenant: string;
}

/** The result for one message of a batch. Null passes the message unchanged, and a trap fails only that message. */
export type Outcome = GuestResult | "dropped" | null | GuestTrap;

/** A request to a rule's thread. Except for `reload`, only one request is in flight. */
export type ThreadRequest =
  | { readonly kind: "run"; readonly batch: Packed }
  | { readonly kind: "takeOver"; readonly state: Uint8Array | null }
  | { readonly kind: "handOver" | "reload" | "flush" };

/** The response to a {@link ThreadRequest}. */
export type ThreadResponse =
  | ({ readonly kind: "outcomes" } & BatchResponse)
  | { readonly kind: "state"; readonly state: Uint8Array | null }
  | { readonly kind: "done" };

/** A message from a rule's thread. */
export type ThreadEvent =
  | { readonly kind: "response"; readonly id: number; readonly response: ThreadResponse }
  | { readonly kind: "version"; readonly digest: string; readonly dataDigest: string }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly text: string;
      readonly fields: LogFields | undefined;
      /** The current faults of the thread. Every change of them is logged. */
      readonly faults: readonly Fault[];
    };

/** The outcomes of the first messages of a batch. */
export interface BatchResponse {
  readonly batch: Packed;
  readonly cpuMilliseconds: number;
}

/** Messages or outcomes, as they travel between threads. */
export interface Packed {
  /** In JSON, which is faster than a structured clone. */
  readonly rows: string;
  readonly bytes: ArrayBuffer;
}

/** In the batch's buffer, the properties of a message follow its payload. */
type MessageRow = readonly [
  at: number,
  topic: string,
  publisherId: string,
  userName: string,
  tenant: string,
  qos: Qos,
  retain: boolean,
  expirySeconds: number,
  payloadBytes: number,
  propertiesBytes: number,
];

/** A null size keeps the value of the input message. */
type ResultRow = readonly [
  kind: GuestResult["kind"],
  qos: Qos,
  retain: boolean,
  reasonCode: number,
  topic: string | null,
  payloadBytes: number | null,
  propertiesBytes: number | null,
];

type OutcomeRow = ResultRow | "dropped" | null | readonly ["trap", reason: TrapReason, text: string, summary: string];

const nothing = Buffer.alloc(0);

/** The size of the payload and the properties. */
export function bodyBytes({ payloadStart, payloadEnd, properties }: GuestMessage | GuestResult): number {
  return payloadEnd - payloadStart + (properties?.length ?? 0);
}

function packBodies(bodies: readonly (GuestMessage | GuestResult)[]): ArrayBuffer {
  const bytes = Buffer.allocUnsafeSlow(bodies.reduce((sum, body) => sum + bodyBytes(body), 0));
  let at = 0;
  for (const { payload, payloadStart, payloadEnd, properties } of bodies) {
    if (payload !== null) at = copyBytes(bytes, at, payload, payloadStart, payloadEnd);
    if (properties === null || properties.length === 0) continue;
    bytes.set(properties, at);
    at += properties.length;
  }
  return bytes.buffer;
}

export function packMessages(messages: readonly ThreadMessage[]): Packed {
  const rows = messages.map((message): MessageRow => {
    const { at, topic, publisherId, userName, tenant, qos, retain, expirySeconds, properties } = message;
    const payloadBytes = message.payloadEnd - message.payloadStart;
    return [at, topic, publisherId, userName, tenant, qos, retain, expirySeconds, payloadBytes, properties.length];
  });
  return { rows: JSON.stringify(rows), bytes: packBodies(messages) };
}

export function unpackMessages({ rows, bytes }: Packed): ThreadMessage[] {
  const payload = Buffer.from(bytes);
  let end = 0;
  return (JSON.parse(rows) as MessageRow[]).map((row) => {
    const [at, topic, publisherId, userName, tenant, qos, retain, expirySeconds, payloadBytes, propertiesBytes] = row;
    const payloadStart = end;
    const payloadEnd = payloadStart + payloadBytes;
    end = payloadEnd + propertiesBytes;
    const properties = propertiesBytes === 0 ? nothing : payload.subarray(payloadEnd, end);
    return {
      id: 0,
      at,
      topic,
      payload,
      payloadStart,
      payloadEnd,
      properties,
      publisherId,
      qos,
      retain,
      expirySeconds,
      userName,
      tenant,
    };
  });
}

export function packOutcomes(outcomes: readonly Outcome[]): Packed {
  const results: GuestResult[] = [];
  const rows = outcomes.map((outcome): OutcomeRow => {
    if (outcome === null || outcome === "dropped") return outcome;
    if (outcome instanceof GuestTrap) return ["trap", outcome.reason, outcome.message, errorSummary(outcome)];
    const { kind, qos, retain, reasonCode, topic, payload, payloadStart, payloadEnd, properties } = outcome;
    if (kind === "unchanged") return null;
    results.push(outcome);
    return [kind, qos, retain, reasonCode, topic, payload && payloadEnd - payloadStart, properties?.length ?? null];
  });
  return { rows: JSON.stringify(rows), bytes: packBodies(results) };
}

export function unpackOutcomes({ rows, bytes }: Packed): Outcome[] {
  const memory = Buffer.from(bytes);
  let end = 0;
  return (JSON.parse(rows) as OutcomeRow[]).map((row) => {
    if (row === null || row === "dropped") return row;
    if (row[0] === "trap") return new GuestTrap(row[1], row[2], row[3]);
    const [kind, qos, retain, reasonCode, topic, payloadBytes, propertiesBytes] = row;
    const payloadStart = end;
    const payloadEnd = payloadStart + (payloadBytes ?? 0);
    end = payloadEnd + (propertiesBytes ?? 0);
    const payload = payloadBytes === null ? null : memory;
    const properties = propertiesBytes === null ? null : memory.subarray(payloadEnd, end);
    return { source: 0, kind, qos, retain, reasonCode, topic, payload, payloadStart, payloadEnd, properties };
  });
}
