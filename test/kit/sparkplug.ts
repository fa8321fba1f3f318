/** Encodes Sparkplug B payloads field by field, independently of the product's schema. */
import protobuf from "protobufjs";

/** A metric. Set at most one of the value members. */
export interface TestMetric {
  readonly name?: string;
  readonly alias?: number | bigint;
  readonly timestamp?: number;
  /** The number of the data type: 3 is Int32, 10 is Double. */
  readonly type?: number;
  readonly isNull?: boolean;
  readonly int?: number;
  readonly long?: bigint;
  readonly float?: number;
  readonly double?: number;
  readonly boolean?: boolean;
  readonly string?: string;
  readonly bytes?: Uint8Array;
  readonly members?: readonly TestMetric[];
  /** Further encoded fields, in hexadecimal. */
  readonly hex?: string;
}

const [varint, fixed64, delimited, fixed32] = [0, 1, 2, 5];

function encodeMetric(metric: TestMetric): Buffer {
  const writer = protobuf.Writer.create();
  const field = (number: number, wireType: number): protobuf.Writer => writer.uint32(number * 8 + wireType);
  if (metric.name !== undefined) field(1, delimited).string(metric.name);
  if (metric.alias !== undefined) field(2, varint).uint64(String(metric.alias));
  if (metric.timestamp !== undefined) field(3, varint).uint64(metric.timestamp);
  if (metric.type !== undefined) field(4, varint).uint32(metric.type);
  if (metric.isNull !== undefined) field(7, varint).bool(metric.isNull);
  if (metric.int !== undefined) field(10, varint).uint32(metric.int >>> 0);
  if (metric.long !== undefined) field(11, varint).uint64(String(BigInt.asUintN(64, metric.long)));
  if (metric.float !== undefined) field(12, fixed32).float(metric.float);
  if (metric.double !== undefined) field(13, fixed64).double(metric.double);
  if (metric.boolean !== undefined) field(14, varint).bool(metric.boolean);
  if (metric.string !== undefined) field(15, delimited).string(metric.string);
  if (metric.bytes !== undefined) field(16, delimited).bytes(metric.bytes);
  if (metric.members !== undefined) field(18, delimited).bytes(encodeMetrics(metric.members));
  return Buffer.concat([writer.finish(), Buffer.from(metric.hex?.replaceAll(" ", "") ?? "", "hex")]);
}

/** Payloads and templates both have their metrics in field 2. */
function encodeMetrics(metrics: readonly TestMetric[]): Uint8Array {
  const writer = protobuf.Writer.create();
  for (const metric of metrics) writer.uint32(2 * 8 + delimited).bytes(encodeMetric(metric));
  return writer.finish();
}

/** Like {@link sparkplugPayload}, with a `seq`. */
export function sequencedPayload(seq: number, metrics: readonly TestMetric[]): Buffer {
  const tail = protobuf.Writer.create()
    .uint32(3 * 8 + varint)
    .uint64(seq);
  return Buffer.concat([sparkplugPayload(), encodeMetrics(metrics), tail.finish()]);
}

/** A payload with the timestamp 2026-01-01T00:00:00Z. */
export function sparkplugPayload(...metrics: readonly TestMetric[]): Buffer {
  const head = protobuf.Writer.create()
    .uint32(8)
    .uint64(Date.UTC(2026, 0, 1));
  return Buffer.concat([head.finish(), encodeMetrics(metrics)]);
}
