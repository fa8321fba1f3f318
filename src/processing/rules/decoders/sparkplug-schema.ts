/** The wire format of Sparkplug B, with the field numbers of the specification. Extensions are skipped. */
import type { Type } from "protobufjs";

import { loadProtobuf } from "./libraries.ts";
import { type LongBits, parseMessage } from "./protobuf.ts";
import type { ProtobufSize } from "./protobuf-size.ts";

const booleanType = 11;

/** The six scalar members of a value, which have consecutive field numbers. */
function scalars(first: number): string {
  const types = ["uint32 int", "uint64 long", "float float", "double double", "bool boolean", "bytes string"];
  return types.map((type, index) => `${type}Value = ${first + index};`).join(" ");
}

// Strings are declared as bytes, because the library would reject the whole message for one that is not UTF-8.
const schema = `
  syntax = "proto3";
  message Payload {
    optional uint64 timestamp = 1; repeated Metric metrics = 2; optional uint64 seq = 3;
    optional bytes uuid = 4; optional bytes body = 5;
  }
  message Metric {
    optional bytes name = 1; optional uint64 alias = 2; optional uint64 timestamp = 3; uint32 type = 4;
    bool isHistorical = 5; bool isTransient = 6; bool isNull = 7; MetaData metadata = 8; PropertySet properties = 9;
    oneof member { ${scalars(10)} bytes bytesValue = 16; DataSet dataSet = 17; Template template = 18; }
  }
  message MetaData {
    optional bool isMultiPart = 1; optional bytes contentType = 2; optional uint64 size = 3;
    optional uint64 seq = 4; optional bytes fileName = 5; optional bytes fileType = 6; optional bytes md5 = 7;
    optional bytes description = 8;
  }
  message PropertySet { repeated bytes keys = 1; repeated Property values = 2; }
  message PropertySets { repeated PropertySet sets = 1; }
  message Property {
    uint32 type = 1; bool isNull = 2;
    oneof member { ${scalars(3)} PropertySet set = 9; PropertySets setList = 10; }
  }
  message DataSet { repeated bytes columns = 2; repeated uint32 types = 3; repeated Row rows = 4; }
  message Row { repeated Cell cells = 1; }
  message Cell { oneof member { ${scalars(1)} } }
  message Template {
    optional bytes version = 1; repeated Metric metrics = 2; repeated Parameter parameters = 3;
    optional bytes reference = 4; bool isDefinition = 5;
  }
  message Parameter { bytes name = 1; uint32 type = 2; oneof member { ${scalars(3)} } }
`;

/** A value of a metric, property, cell or parameter. Only the member that `member` names is set. */
export interface WireValue {
  readonly member?: string;
  readonly isNull?: boolean;
  readonly intValue: number;
  readonly longValue: LongBits;
  readonly floatValue: number;
  readonly doubleValue: number;
  readonly booleanValue: boolean;
  readonly stringValue: Uint8Array;
  readonly bytesValue: Uint8Array;
  readonly set: WireProperties;
  readonly setList: { readonly sets: readonly WireProperties[] };
}

export interface WireProperties {
  readonly keys: readonly Uint8Array[];
  readonly values: readonly (WireValue & { readonly type: number })[];
}

export interface WireDataSet {
  readonly columns: readonly Uint8Array[];
  readonly types: readonly number[];
  readonly rows: readonly { readonly cells: readonly WireValue[] }[];
}

export interface WireTemplate {
  readonly version: Uint8Array | null;
  readonly metrics: readonly WireMetric[];
  readonly parameters: readonly (WireValue & { readonly name: Uint8Array; readonly type: number })[];
  readonly reference: Uint8Array | null;
  readonly isDefinition: boolean;
}

export interface WireMetric extends WireValue {
  readonly name: Uint8Array | null;
  readonly alias: LongBits | null;
  readonly timestamp: LongBits | null;
  /** 0 if the message omits it. */
  readonly type: number;
  readonly isHistorical: boolean;
  readonly isTransient: boolean;
  readonly metadata: Readonly<Record<string, Uint8Array | boolean | LongBits>> | null;
  readonly properties: WireProperties | null;
  readonly dataSet: WireDataSet;
  readonly template: WireTemplate;
}

export interface WirePayload {
  readonly timestamp: LongBits | null;
  readonly metrics: readonly WireMetric[];
  readonly seq: LongBits | null;
  readonly uuid: Uint8Array | null;
  readonly body: Uint8Array | null;
}

/** Returns a function that parses a Sparkplug B payload without interpreting it. */
export function sparkplugParser(): (bytes: Uint8Array, size: ProtobufSize) => WirePayload {
  const type = payloadType();
  return (bytes, size) => {
    const payload = parseMessage(type, bytes, size) as WirePayload;
    markAbsent(payload, ["timestamp", "seq", "uuid", "body"]);
    payload.metrics.forEach(markAbsentInMetric);
    return payload;
  };
}

/** The payload of an NCMD that makes an edge node publish its births again. @param timestamp ms since 1970 */
export function rebirthPayload(timestamp: number): Uint8Array {
  const time = Math.floor(timestamp);
  const metric = { name: Buffer.from("Node Control/Rebirth"), timestamp: time, type: booleanType, booleanValue: true };
  return payloadType()
    .encode({ timestamp: time, metrics: [metric] })
    .finish();
}

function payloadType(): Type {
  return loadProtobuf().parse(schema, { keepCase: true }).root.lookupType("Payload");
}

/** The library returns zero for an absent field, but 0 is a valid alias and timestamp. */
function markAbsent<Message extends object>(message: Message, keys: readonly (keyof Message)[]): void {
  for (const key of keys) if (!Object.hasOwn(message, key)) Reflect.set(message, key, null);
}

function markAbsentInMetric(metric: WireMetric): void {
  markAbsent(metric, ["name", "alias", "timestamp"]);
  if (metric.member !== "template") return;
  markAbsent(metric.template, ["version", "reference"]);
  metric.template.metrics.forEach(markAbsentInMetric);
}
