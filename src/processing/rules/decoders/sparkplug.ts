/** Decodes Sparkplug B messages, and resolves their aliases and data types from the preceding births. */
import { localName, qualified, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Birth, BirthMetric, BirthScope, BirthTable, MessageOrder, SequenceCheck } from "./birth-table.ts";
import { bufferOf, integerValue, mapOf, mapValue, undecodable } from "./decoded-value.ts";
import { decompress } from "./decompress.ts";
import { bitsOf, type LongBits } from "./protobuf.ts";
import { ProtobufSize } from "./protobuf-size.ts";
import { type SparkplugProblem, SparkplugProblems, textOf, textOrNull } from "./sparkplug-problems.ts";
import { sparkplugParser, type WireMetric, type WirePayload, type WireTemplate } from "./sparkplug-schema.ts";
import {
  arrayLengthMaxOf,
  arrayLengthOf,
  dataSetOf,
  propertiesOf,
  typeNameOf,
  uniqueEntries,
  untypedInteger,
  valueOf,
} from "./sparkplug-values.ts";
import { decodeJson, decodeText } from "./text-formats.ts";
import type { ValueLimit } from "./value-limit.ts";

/** A message's place in the Sparkplug namespace. */
export interface SparkplugTopic extends BirthScope {
  /** `NBIRTH`, `DDATA` and so on. */
  readonly type: string;
  /** True for the retained copy of a birth under `$sparkplug/certificates/`. */
  readonly isCopy: boolean;
}

/** What a decoder needs to know about a message besides its payload. */
export interface MessageContext extends MessageOrder {
  readonly topic: string;
  readonly births: BirthTable;
  /** True if the message has the retain flag. */
  readonly isRetained?: boolean;
  /** Returns how to check the `seq` of an edge node. Absent or null: gaps are normal, and are ignored. */
  readonly sequenceCheck?: (node: string) => SequenceCheck | null;
  /** If set, a gap in `seq` counts only where the connection changes. */
  readonly connection?: unknown;
  /** True if only the births need the message. Its metrics are not decoded, and the result is null. */
  readonly isObserved?: boolean;
  /** Called with the parts that cannot be read, if there are any. It may throw to reject the message. */
  readonly onProblems?: (problems: readonly SparkplugProblem[]) => void;
}

/** Where a Sparkplug Aware server retains copies of births. */
export const certificatesPrefix = "$sparkplug/certificates/";

/** A bridge may add levels before the namespace. They become part of the node, as sites may reuse node names. */
const topicPattern = new RegExp(
  String.raw`^(\$sparkplug/certificates/)?((?:[^/]*/)*?)spBv1\.0/([^/]+)/` +
    "([ND](?:BIRTH|DEATH|DATA|CMD))/([^/]+)(?:/([^/]+))?$",
);

/** Returns null unless the topic belongs to an edge node or a device. */
export function sparkplugTopicOf(topic: string): SparkplugTopic | null {
  const [, copy, prefix, group, type, node, device = ""] = topicPattern.exec(localName(topic)) ?? [];
  if (type === undefined || type.startsWith("N") !== (device === "")) return null;
  return { node: qualified(tenantOf(topic), `${prefix}${group}/${node}`), device, type, isCopy: copy !== undefined };
}

/** The topic of the birth of a scope, given the key of its record. */
export function birthTopicOf(key: string): string {
  const levels = key.split("/");
  const [group, node, device] = levels.splice(-3);
  return [...levels, "spBv1.0", group, ...(device === "" ? ["NBIRTH", node] : ["DBIRTH", node, device])].join("/");
}

/**
 * Ends the previous birth if the message is a birth. Call this before decoding: if a new birth turns out to be
 * unreadable, the old aliases must not be used any longer.
 */
export function endPreviousBirth(context: MessageContext): void {
  const topic = sparkplugTopicOf(context.topic);
  // Retained copies arrive in any order, so the copy of an NBIRTH says nothing about the devices.
  if (topic?.type === "NBIRTH" && !topic.isCopy) context.births.endNode(topic.node, context);
  else if (topic?.type.endsWith("BIRTH") === true) context.births.define(topic, context, { metrics: null });
}

/** The metrics of a birth, by alias and by name. Null marks an alias that several metrics have. */
interface MetricIndex {
  readonly aliases: ReadonlyMap<string, BirthMetric | null>;
  readonly names: ReadonlyMap<string, BirthMetric>;
}

/** What all metrics of one message share. */
interface Resolution {
  readonly timestamp: unknown;
  readonly problems: SparkplugProblems;
  /** Why an alias is unknown. */
  readonly unknownAlias: string;
  /** Bytes that names and arrays may still take: an alias can stand for a long name, and a bit for a boolean. */
  room: number;
  /** Arrays are bytes in Protobuf, so their elements are counted later. */
  readonly size: ProtobufSize;
}

const noMetrics: readonly BirthMetric[] = [];

/** The message types that have a `seq`. */
const sequenced = /BIRTH|DATA|DDEATH/;

const compressedUuid = Buffer.from("SPBV1.0_COMPRESSED");

/** The error of an unreadable metric takes as much memory as this many values. */
const valuesPerProblem = 3;

/** Length of the `errors` list of a result. */
const shownProblemsMax = 20;

export class SparkplugDecoder {
  readonly #parse: (bytes: Uint8Array, size: ProtobufSize) => WirePayload;
  readonly #limit: ValueLimit;
  readonly #bytesMax: number;
  readonly #indexes = new WeakMap<readonly BirthMetric[], MetricIndex>();

  /** @param bytesMax the size limit of a payload, also after decompression */
  constructor(bytesMax: number, limit: ValueLimit) {
    this.#bytesMax = bytesMax;
    this.#parse = sparkplugParser();
    this.#limit = limit;
  }

  /** @throws Error if the payload is malformed, or if none of its metrics can be read */
  decode(bytes: Buffer, context: MessageContext): unknown {
    const topic = sparkplugTopicOf(context.topic);
    if (topic === null && /(?:^|\/)STATE\/[^/]+$/.test(context.topic)) return stateOf(bytes, this.#limit);
    try {
      return this.#decode(bytes, topic, context);
    } catch (error) {
      if (topic !== null) context.births.noteFailure(topic, context);
      throw error;
    }
  }

  #decode(bytes: Buffer, topic: SparkplugTopic | null, context: MessageContext): unknown {
    const size = new ProtobufSize(this.#limit.binaryValuesMax(this.#bytesMax));
    const payload = this.#parseInSequence(bytes, topic, context, size);
    const birth = this.#birthFor(payload, topic, context);
    if (context.isObserved === true) return null;
    const timestamp = numberOf(payload.timestamp);
    const problems = new SparkplugProblems();
    const { uuid: givenUuid, body } = payload;
    const [uuid] = givenUuid === null ? [] : problems.attempt("metadata", () => textOf(givenUuid));
    const resolution = { timestamp, problems, unknownAlias: unknownAliasIn(birth), room: 4 * this.#bytesMax, size };
    const resolved = this.#resolve(payload.metrics, birth.metrics ?? noMetrics, resolution);
    const { all } = problems;
    if (all.length > 0) context.onProblems?.(all);
    const lost = all.find(({ kind }) => kind !== "detail");
    if (lost !== undefined && topic !== null) context.births.noteFailure(topic, context);
    if (lost !== undefined && resolved.metrics.length === 0) throw lost.error;
    return {
      timestamp,
      seq: numberOf(payload.seq),
      ...(uuid === undefined ? {} : { uuid }),
      ...(body === null ? {} : { body: bufferOf(body) }),
      ...resolved,
      ...(all.length > 0 && { errors: all.slice(0, shownProblemsMax).map(({ text }) => text) }),
    };
  }

  /** Parses a payload, and applies its `seq` to the births. */
  #parseInSequence(
    bytes: Buffer,
    topic: SparkplugTopic | null,
    context: MessageContext,
    size: ProtobufSize,
  ): WirePayload {
    const { births, isRetry, sequenceCheck, mayBeOvertaken = false, isRetained = false, connection } = context;
    if (topic === null || isRetry || !sequenced.test(topic.type)) return this.#uncompressed(bytes, size).payload;
    const { node, type, isCopy } = topic;
    const check = sequenceCheck?.(node) ?? null;
    // A retained birth may be delivered long after it was published.
    const isOutOfSequence = check === null || isCopy || (isRetained && type.endsWith("BIRTH"));
    if (isOutOfSequence || type === "NBIRTH") births.restartSequence(node);
    if (isOutOfSequence) return this.#uncompressed(bytes, size).payload;
    try {
      const { payload, seq } = this.#uncompressed(bytes, size);
      const message =
        seq === null ? null : { seq: seq.low >>> 0, repeatable: mayBeOvertaken ? bytes : null, connection };
      // Only a birth adds an edge node, so that the limits of the table also bound the sequences.
      if (type.endsWith("BIRTH") || births.hasNode(node)) births.noteSequence(node, context, message, check);
      return payload;
    } catch (error) {
      births.noteSequence(node, context, null, check);
      throw error;
    }
  }

  /** Some libraries put `seq` only into the envelope of a compressed payload. */
  #uncompressed(bytes: Buffer, size: ProtobufSize): { readonly payload: WirePayload; readonly seq: LongBits | null } {
    const outer = this.#parse(bytes, size);
    const { uuid, body } = outer;
    const isCompressed = body !== null && uuid !== null && uuid.length > 0 && compressedUuid.equals(uuid);
    const payload = isCompressed ? this.#parse(decompress(body, this.#bytesMax), size) : outer;
    return { payload, seq: payload.seq ?? outer.seq };
  }

  /** Applies a birth or a death to the table, and returns the birth that the message can refer to. */
  #birthFor(payload: WirePayload, topic: SparkplugTopic | null, context: MessageContext): Birth {
    if (topic === null) return { metrics: null };
    const { births } = context;
    if (topic.type.endsWith("BIRTH")) {
      const metrics = definitionsOf(payload.metrics);
      const session = sessionIn(payload, metrics);
      births.define(topic, context, session === undefined ? { metrics } : { metrics, session });
      return { metrics };
    }
    const birth = births.birthFor(topic, context);
    if (topic.type === "DDEATH") births.define(topic, context, { metrics: null });
    if (topic.type === "NDEATH") births.noteDeath(topic.node, context, sessionIn(payload, birth.metrics ?? noMetrics));
    return birth;
  }

  /** Leaves out the metrics that cannot be read. */
  #resolve(given: readonly WireMetric[], birth: readonly BirthMetric[], resolution: Resolution): Resolved {
    const index = this.#indexOf(birth);
    const metrics: object[] = [];
    const values: [string, unknown][] = [];
    for (const metric of given) {
      const [read] = resolution.problems.attempt("metric", () => this.#metricOf(metric, index, resolution));
      if (resolution.room < 0) throw tooLarge();
      // This also rethrows an exceeded limit, which `attempt` has caught.
      resolution.size.add(read === undefined ? valuesPerProblem : 0);
      if (read === undefined) continue;
      metrics.push(read);
      // Templates are only in `metrics`. Repeating them here would double the size at each level of nesting.
      if (metric.member !== "template") values.push([read.name, read.value]);
    }
    return { metrics, values: mapOf(values) };
  }

  #metricOf(metric: WireMetric, index: MetricIndex, resolution: Resolution): { name: string; value: unknown } {
    const { problems } = resolution;
    problems.metric = "";
    const own = metric.name === null ? "" : textOf(metric.name);
    // A metric with a name needs no definition.
    const known = own === "" ? definitionOf(metric, index, resolution) : index.names.get(own);
    const name = known?.name ?? own;
    const type = metric.type || (known?.type ?? 0);
    problems.metric = name;
    resolution.room -= name.length + 8 * arrayLengthMaxOf(metric, type);
    if (resolution.room < 0) throw tooLarge();
    resolution.size.add(arrayLengthOf(metric, type));
    const isInteger = metric.isNull !== true && (metric.member === "intValue" || metric.member === "longValue");
    if (isInteger && type === 0 && known === undefined) throw problems.lacksBirth(untypedInteger());
    const timestamp = numberOf(metric.timestamp) ?? resolution.timestamp;
    const value = this.#valueOf(metric, { name, type, members: known?.members ?? noMetrics }, resolution);
    problems.metric = name;
    const head = { name, type: typeNameOf(type), timestamp, value };
    return { ...head, ...detailsOf(metric, problems) };
  }

  #valueOf(metric: WireMetric, { type, members = noMetrics }: BirthMetric, resolution: Resolution): unknown {
    if (metric.isNull === true) return null;
    if (metric.member === "dataSet") return dataSetOf(metric.dataSet);
    if (metric.member !== "template") return valueOf(metric, type);
    const head = templateHeadOf(metric.template, resolution.problems);
    return { ...head, ...this.#resolve(metric.template.metrics, members, resolution) };
  }

  #indexOf(metrics: readonly BirthMetric[]): MetricIndex {
    const cached = this.#indexes.get(metrics);
    if (cached !== undefined) return cached;
    const aliases = new Map<string, BirthMetric | null>();
    for (const metric of metrics) {
      const { alias, name } = metric;
      if (alias === undefined) continue;
      aliases.set(alias, !aliases.has(alias) || aliases.get(alias)?.name === name ? metric : null);
    }
    const index = { aliases, names: new Map(metrics.map((metric) => [metric.name, metric])) };
    this.#indexes.set(metrics, index);
    return index;
  }
}

interface Resolved {
  readonly metrics: readonly object[];
  readonly values: Readonly<Record<string, unknown>>;
}

function numberOf(value: LongBits | null): unknown {
  return value === null ? null : integerValue(bitsOf(value));
}

function tooLarge(): TypeError {
  return undecodable("the decoded message is too large");
}

function unknownAliasIn({ metrics, hasGap = false }: Birth): string {
  if (metrics === null) return "unknown alias, because no known birth preceded the message";
  return hasGap ? "unknown alias, because a gap in seq followed the birth" : "unknown alias, which the birth lacks";
}

/** Resolves the alias of a metric without a name. */
function definitionOf({ alias }: WireMetric, { aliases }: MetricIndex, resolution: Resolution): BirthMetric {
  if (alias === null) throw undecodable("a metric has neither a name nor an alias");
  const digits = String(bitsOf(alias));
  const known = aliases.get(digits);
  if (known === null) throw undecodable("ambiguous alias, which the birth gives to several metrics", digits);
  if (known === undefined) throw resolution.problems.lacksBirth(undecodable(resolution.unknownAlias, digits));
  if (known.name === "") throw undecodable("the birth's name for an alias is not UTF-8", digits);
  return known;
}

function definitionsOf(metrics: readonly WireMetric[]): BirthMetric[] {
  return metrics.flatMap(({ name: bytes, alias, type, member, template }) => {
    if (bytes === null || bytes.length === 0) return [];
    const name = textOrNull(bytes) ?? "";
    const members = member === "template" ? { members: definitionsOf(template.metrics) } : {};
    return [{ name, type, ...(alias === null ? {} : { alias: String(bitsOf(alias)) }), ...members }];
  });
}

/** The value of the `bdSeq` metric. */
function sessionIn({ metrics }: WirePayload, birth: readonly BirthMetric[]): string | undefined {
  const known = birth.find(({ name }) => name === "bdSeq")?.alias;
  const metric = metrics.find(({ name, alias }) =>
    name === null || name.length === 0
      ? alias !== null && String(bitsOf(alias)) === known
      : textOrNull(name) === "bdSeq",
  );
  if (metric?.member === "intValue") return String(metric.intValue);
  return metric?.member === "longValue" ? String(bitsOf(metric.longValue)) : undefined;
}

/** The optional parts of a metric. */
function detailsOf(metric: WireMetric, problems: SparkplugProblems): object {
  const { alias, isHistorical, isTransient, properties, metadata } = metric;
  const details: Record<string, unknown> = { isHistorical };
  if (alias !== null) details["alias"] = numberOf(alias);
  if (isTransient) details["isTransient"] = true;
  if (properties !== null) details["properties"] = propertiesOf(properties, problems);
  if (metadata !== null) {
    const entries = Object.entries(metadata).flatMap(([key, one]) =>
      problems.attempt("metadata", (): [string, unknown] => {
        if (typeof one === "boolean") return [key, one];
        return [key, "low" in one ? numberOf(one) : textOf(one)];
      }),
    );
    details["metadata"] = mapValue(entries);
  }
  return details;
}

function templateHeadOf(template: WireTemplate, problems: SparkplugProblems): object {
  const { reference, version, isDefinition, parameters } = template;
  const optionalText = (bytes: Uint8Array | null): string | null =>
    bytes === null ? null : (problems.attempt("metadata", () => textOf(bytes))[0] ?? null);
  const entries = parameters.flatMap((one) =>
    problems.attempt("parameter", (): [string, unknown] => [textOf(one.name), valueOf(one, one.type)]),
  );
  return {
    templateRef: optionalText(reference),
    version: optionalText(version),
    isDefinition,
    parameters: uniqueEntries(entries, "parameter", problems),
  };
}

/** The state of a host application: JSON since Sparkplug 3.0, and a word before. It has no metrics. */
function stateOf(bytes: Buffer, limit: ValueLimit): unknown {
  const word = decodeText(bytes).trim();
  const state = word === "ONLINE" || word === "OFFLINE" ? { online: word === "ONLINE" } : decodeJson(bytes, limit);
  if (typeof state !== "object" || state === null || Array.isArray(state))
    throw undecodable("a STATE message is not a JSON object");
  return { timestamp: null, seq: null, ...state, metrics: [], values: {} };
}
