/** Decodes Sparkplug B messages, and resolves their aliases and data types from the preceding births. */
import { localName, qualified, tenantOf } from "../../protocol/mod.ts";
import type { BirthMetric, BirthScope, BirthTable, MessageOrder } from "./birth-table.ts";
import { bufferOf, integerValue, mapValue, undecodable, valuesMaxOf } from "./decoded-value.ts";
import { decompress } from "./decompress.ts";
import { bitsOf, type LongBits } from "./protobuf.ts";
import { sparkplugParser, type WireMetric, type WirePayload, type WireTemplate } from "./sparkplug-schema.ts";
import { arrayLengthMaxOf, dataSetOf, propertiesOf, typeNameOf, valueOf } from "./sparkplug-values.ts";
import { decodeJson, decodeText } from "./text-formats.ts";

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
}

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
  /** Bytes that names and arrays may still take: an alias can stand for a long name, and a bit for a boolean. */
  room: number;
}

const noMetrics: readonly BirthMetric[] = [];

export class SparkplugDecoder {
  readonly #parse: (bytes: Uint8Array) => WirePayload;
  readonly #bytesMax: number;
  readonly #indexes = new WeakMap<readonly BirthMetric[], MetricIndex>();

  /** @param bytesMax the size limit of a payload, also after decompression */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#parse = sparkplugParser(valuesMaxOf(bytesMax));
  }

  /** @throws Error if the payload is malformed, or has an alias that the preceding birth does not define */
  decode(bytes: Buffer, context: MessageContext): unknown {
    const topic = sparkplugTopicOf(context.topic);
    if (topic === null && /(?:^|\/)STATE\/[^/]+$/.test(context.topic)) return stateOf(bytes);
    try {
      return this.#decode(bytes, topic, context);
    } catch (error) {
      if (topic !== null) context.births.noteFailure(topic, context);
      throw error;
    }
  }

  #decode(bytes: Buffer, topic: SparkplugTopic | null, context: MessageContext): unknown {
    const payload = this.#uncompressed(this.#parse(bytes));
    const metrics = this.#metricsFor(payload, topic, context);
    const timestamp = numberOf(payload.timestamp);
    const resolution = { timestamp, room: 4 * this.#bytesMax };
    return {
      timestamp,
      seq: numberOf(payload.seq),
      ...(payload.uuid === null ? {} : { uuid: payload.uuid }),
      ...(payload.body === null ? {} : { body: bufferOf(payload.body) }),
      ...this.#resolve(payload.metrics, metrics, resolution),
    };
  }

  #uncompressed(payload: WirePayload): WirePayload {
    if (payload.uuid !== "SPBV1.0_COMPRESSED" || payload.body === null) return payload;
    return this.#parse(decompress(payload.body, this.#bytesMax));
  }

  /** Applies a birth or a death to the table, and returns the metrics that the message can refer to. */
  #metricsFor(payload: WirePayload, topic: SparkplugTopic | null, context: MessageContext): readonly BirthMetric[] {
    if (topic === null) return noMetrics;
    const { births } = context;
    if (topic.type.endsWith("BIRTH")) {
      const metrics = definitionsOf(payload.metrics);
      const session = sessionIn(payload, metrics);
      births.define(topic, context, session === undefined ? { metrics } : { metrics, session });
      return metrics;
    }
    const metrics = births.metricsFor(topic, context) ?? noMetrics;
    if (topic.type === "DDEATH") births.define(topic, context, { metrics: null });
    if (topic.type === "NDEATH") births.noteDeath(topic.node, context, sessionIn(payload, metrics));
    return metrics;
  }

  #resolve(given: readonly WireMetric[], birth: readonly BirthMetric[], resolution: Resolution): Resolved {
    const index = this.#indexOf(birth);
    const metrics = given.map((metric) => {
      const known = definitionOf(metric, index);
      const name = metric.name || (known?.name ?? "");
      const type = metric.type || (known?.type ?? 0);
      resolution.room -= name.length + 8 * arrayLengthMaxOf(metric, type);
      if (resolution.room < 0) throw undecodable("the decoded message is too large");
      const timestamp = numberOf(metric.timestamp) ?? resolution.timestamp;
      const value = this.#valueOf(metric, { name, type, members: known?.members ?? noMetrics }, resolution);
      return { name, type: typeNameOf(type), timestamp, value, ...detailsOf(metric) };
    });
    // Templates are only in `metrics`. Repeating them here would double the size at each level of nesting.
    const plain = metrics.filter((_, at) => given[at]?.member !== "template");
    return { metrics, values: Object.fromEntries(plain.map(({ name, value }) => [name, value])) };
  }

  #valueOf(metric: WireMetric, { type, members = noMetrics }: BirthMetric, resolution: Resolution): unknown {
    if (metric.isNull === true) return null;
    if (metric.member === "dataSet") return dataSetOf(metric.dataSet);
    if (metric.member !== "template") return valueOf(metric, type);
    return { ...templateHeadOf(metric.template), ...this.#resolve(metric.template.metrics, members, resolution) };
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

/** A metric with a name needs no definition. */
function definitionOf({ name, alias }: WireMetric, { aliases, names }: MetricIndex): BirthMetric | undefined {
  if (name !== null && name !== "") return names.get(name);
  if (alias === null) throw undecodable("a metric has neither a name nor an alias");
  const digits = String(bitsOf(alias));
  const known = aliases.get(digits);
  if (known === null) throw undecodable("ambiguous alias, which the birth gives to several metrics", digits);
  if (known !== undefined) return known;
  const problem = `unknown alias, ${names.size === 0 ? "because no known birth preceded the message" : "which the birth lacks"}`;
  throw undecodable(problem, digits);
}

function definitionsOf(metrics: readonly WireMetric[]): BirthMetric[] {
  return metrics.flatMap(({ name, alias, type, member, template }) => {
    if (name === null || name === "") return [];
    const members = member === "template" ? { members: definitionsOf(template.metrics) } : {};
    return [{ name, type, ...(alias === null ? {} : { alias: String(bitsOf(alias)) }), ...members }];
  });
}

/** The value of the `bdSeq` metric. */
function sessionIn({ metrics }: WirePayload, birth: readonly BirthMetric[]): string | undefined {
  const known = birth.find(({ name }) => name === "bdSeq")?.alias;
  const metric = metrics.find(({ name, alias }) =>
    name === null || name === "" ? alias !== null && String(bitsOf(alias)) === known : name === "bdSeq",
  );
  if (metric?.member === "intValue") return String(metric.intValue);
  return metric?.member === "longValue" ? String(bitsOf(metric.longValue)) : undefined;
}

/** The optional parts of a metric. */
function detailsOf({ alias, isHistorical, isTransient, properties, metadata }: WireMetric): object {
  const details: Record<string, unknown> = { isHistorical };
  if (alias !== null) details["alias"] = numberOf(alias);
  if (isTransient) details["isTransient"] = true;
  if (properties !== null) details["properties"] = propertiesOf(properties);
  if (metadata !== null) {
    const entries = Object.entries(metadata);
    details["metadata"] = mapValue(entries.map(([key, one]) => [key, typeof one === "object" ? numberOf(one) : one]));
  }
  return details;
}

function templateHeadOf({ reference, version, isDefinition, parameters }: WireTemplate): object {
  return {
    templateRef: reference,
    version,
    isDefinition,
    parameters: mapValue(parameters.map((parameter) => [parameter.name, valueOf(parameter, parameter.type)])),
  };
}

/** The state of a host application: JSON since Sparkplug 3.0, and a word before. It has no metrics. */
function stateOf(bytes: Buffer): unknown {
  const word = decodeText(bytes).trim();
  const state = word === "ONLINE" || word === "OFFLINE" ? { online: word === "ONLINE" } : decodeJson(bytes);
  if (typeof state !== "object" || state === null) throw undecodable("a STATE message is not a JSON object");
  return { timestamp: null, seq: null, ...state, metrics: [], values: {} };
}
