import { attachedSummary, type Timer } from "../../../foundation/base/mod.ts";
import {
  filterCovers,
  localName,
  qualified,
  tenantOf,
  type TopicFilter,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import {
  type BirthRecord,
  BirthTable,
  birthTopicOf,
  certificatesPrefix,
  Decoder,
  type Format,
  formatsOf,
  memoryOf,
  type MessageContext,
  protoFilesOf,
  type SequenceCheck,
  type SparkplugProblem,
  sparkplugTopicOf,
  type ValueLimit,
  watchProtoFiles,
} from "../../rules/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import { topicFilterOf } from "../definition/stream-address.ts";
import type { StepFailure } from "./module-results.ts";
import { RebirthRequests } from "./rebirth-requests.ts";
import type { StepMessage } from "./step-message.ts";
import type { ModuleDependencies } from "./step-module.ts";

/** Size limit of a payload, also after decompression. */
const bytesMax = 16 * 1024 * 1024;

/** Memory limit for the decoded values of a batch. The remaining messages are decoded after a write. */
const sliceBytesMax = 32 * 1024 * 1024;

/** Minimum time between two warnings about properties that cannot be read. */
const warningMilliseconds = 60_000;

/** In the address of a dead letter's part, it stands for the metrics that could not be read. No list is that long. */
const lostMetricsIndex = 2 ** 32;

/**
 * The publisher of a marker in a flow's queue, which clients cannot use. Its payload is a JSON list of topic
 * filters. The flow may have missed births that match none of them, so those are outdated from the marker on.
 * A marker on the topic of a birth carries a retained birth instead: see {@link retainedBirthMarker}.
 */
export const birthsPublisher = "$births/";

/** The payload of a marker with a retained birth. Version 0.2.0 reads it as filters that match every birth. */
export function retainedBirthMarker(birth: Buffer): readonly string[] {
  return ["#", birth.toString("base64")];
}

/** No filter contains U+0000. */
const deletedTenant = "\0deleted tenant";
const forgottenKey = "\0forgotten key";

/** The payload of a marker that removes all births of a tenant. */
export function deletedTenantMarker(tenant: string): readonly string[] {
  return [deletedTenant, tenant];
}

/** Returns the tenant of a {@link deletedTenantMarker}, or null for any other message. */
export function deletedTenantOf(publication: BatchMessage["publication"]): string | null {
  return subjectOf(publication, deletedTenant);
}

/** The payload of a marker that removes a key of the `silence` step. */
export function forgottenKeyMarker(key: string): readonly string[] {
  return [forgottenKey, key];
}

/** Returns the key of a {@link forgottenKeyMarker}, or null for any other message. */
export function forgottenKeyOf(publication: BatchMessage["publication"]): string | null {
  return subjectOf(publication, forgottenKey);
}

function subjectOf(publication: BatchMessage["publication"], wanted: string): string | null {
  if (publication.publisherId !== birthsPublisher) return null;
  const [kind, subject = null] = JSON.parse(publication.payload.toString()) as readonly string[];
  return kind === wanted ? subject : null;
}

/** What a `decode` step needs in a running flow. A dry run has only some messages, and publishes none. */
export interface LiveDecoding {
  /** The flow's `from`, or the topics of its source. */
  readonly filters: readonly string[];
  /** Publishes a message on this broker. */
  readonly publish: (publication: Publication) => void;
}

/** True if a step decodes Sparkplug B. */
export function decodesSparkplug(steps: readonly StepDefinition[]): boolean {
  return steps.some(({ decode }) => decode !== undefined && formatsOf(decode).includes("sparkplug"));
}

/**
 * Reads the `.proto` files of a flow. A running flow does that itself, and waits while they are invalid.
 * @returns the first error, or null
 */
export function protoProblemOf(steps: readonly StepDefinition[], directory: string): string | null {
  for (const [index, { decode }] of steps.entries()) {
    try {
      if (protoFilesOf(decode).length > 0) void new Decoder(formatsOf(decode), { directory, bytesMax });
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      return `steps.${index}.decode: ${error.message}`;
    }
  }
  return null;
}

function certificateOf(topic: string): string {
  return qualified(tenantOf(topic), certificatesPrefix + localName(topic));
}

/** True if a filter matches the topic of a birth, or of its retained copy. */
export function matchesBirth(filters: readonly string[], topic: string): boolean {
  return [topic, certificateOf(topic)].some((name) => matchesAny(filters, name));
}

function matchesAny(filters: readonly string[], topic: string): boolean {
  return filters.some((filter) => filterCovers(filter as TopicFilter, topic as TopicName));
}

/** Returns null if the filters select only some messages of an edge node, so that gaps in `seq` are normal. */
function sequenceCheckOf(filters: readonly string[], node: string): SequenceCheck | null {
  // Only a wildcard matches this device, which stands for all.
  const birth = localName(birthTopicOf(`${node}/+`));
  const reads = (type: string): boolean =>
    matchesAny(filters, birth.replace(/DBIRTH(\/[^/]+)\/\+$/, type.startsWith("N") ? `${type}$1` : `${type}$1/+`));
  if (!["NBIRTH", "NDATA", "DBIRTH", "DDATA"].every(reads)) return null;
  return reads("DDEATH") ? "all" : "withoutDeaths";
}

/** The output of a `decode` step. */
export interface DecodedSlice {
  readonly decoded: StepMessage[];
  /** Messages that have not been decoded yet, to bound memory use. */
  readonly left: readonly StepMessage[];
}

/** A `decode` step. For Sparkplug B, it tracks the births in the order of the flow's queue. */
export class DecodeStep {
  readonly #formats: readonly Format[];
  readonly #dependencies: ModuleDependencies | null;
  readonly #isSparkplug: boolean;
  readonly #sequenceCheck: (node: string) => SequenceCheck | null;
  readonly #rebirths: RebirthRequests | null = null;
  #nextWarningAt = -Infinity;
  #decoder: Decoder | null = null;
  #births = new BirthTable();
  #protoWatch: Timer | null = null;
  /** Number of messages of the current batch whose births have been applied. */
  #seen = 0;

  /**
   * @param earlier the steps before this step
   * @param dependencies null if the step is only validated
   * @throws TypeError if the `decode` key is invalid
   */
  constructor(
    step: StepDefinition,
    earlier: readonly StepDefinition[],
    dependencies: ModuleDependencies | null,
    live: LiveDecoding | null,
  ) {
    const { decode, check_seq: checksSeq, request_rebirth: requestsRebirth } = step;
    this.#formats = formatsOf(decode);
    this.#dependencies = dependencies;
    this.#isSparkplug = this.#formats.includes("sparkplug");
    if (!this.#isSparkplug && (checksSeq ?? requestsRebirth) !== undefined) {
      throw new TypeError("check_seq and request_rebirth require the format sparkplug");
    }
    const filters = live?.filters.map(topicFilterOf) ?? [];
    this.#sequenceCheck = (node) => {
      if (live === null || checksSeq === false) return null;
      return checksSeq === true ? "all" : sequenceCheckOf(filters, node);
    };
    if (requestsRebirth === true && live !== null && dependencies !== null) {
      this.#rebirths = new RebirthRequests({ ...dependencies, publish: live.publish });
    }
    if (this.#isSparkplug && earlier.some(({ where }) => where === undefined)) {
      throw new TypeError(
        "only `where` steps may come before sparkplug, which must see every birth as it was published",
      );
    }
  }

  /** True if {@link open} can fail, or if batches must not overlap because they share the births. */
  get runsInOrder(): boolean {
    return this.#isSparkplug || this.#formats.some((format) => typeof format !== "string");
  }

  close(): void {
    this.#rebirths?.close();
    this.#protoWatch?.cancel();
  }

  /** Null unless the step decodes Sparkplug B. */
  get births(): BirthTable | null {
    return this.#isSparkplug ? this.#births : null;
  }

  /** Replaces the births by those that were stored with the last acknowledged batch. */
  restoreBirths(records: readonly BirthRecord[]): void {
    this.#births = new BirthTable(records);
  }

  /** Call before each batch. @throws TypeError if the `.proto` file has never been valid */
  open(limit: ValueLimit): void {
    this.#seen = 0;
    if (this.#dependencies === null) return;
    const { directory, clock, logger } = this.#dependencies;
    this.#decoder ??= new Decoder(this.#formats, { directory, bytesMax, limit });
    if (this.#formats.every((format) => typeof format === "string")) return;
    this.#protoWatch ??= watchProtoFiles(() => this.#decoder, { clock, logger });
  }

  /** @param batch the whole batch, including its markers and the births that a `where` step has filtered out */
  run(
    messages: readonly StepMessage[],
    batch: readonly BatchMessage[],
    fail: (failure: StepFailure) => void,
  ): DecodedSlice {
    const decoded: StepMessage[] = [];
    let bytes = 0;
    const observeUntil = (end: number): void => {
      if (this.#isSparkplug) for (; this.#seen < end; this.#seen++) this.#observe(batch[this.#seen] as BatchMessage);
    };
    for (const [index, message] of messages.entries()) {
      const { place } = message.source;
      observeUntil(place);
      if (bytes > sliceBytesMax) return { decoded, left: messages.slice(index) };
      this.#seen = place + 1;
      const queued = batch[place] as BatchMessage;
      const problems: SparkplugProblem[] = [];
      const onProblems = (all: readonly SparkplugProblem[]): void => all.forEach((one) => problems.push(one));
      try {
        const result = this.#decode(message.publication.payload, queued, { onProblems });
        bytes += memoryOf(result.value);
        for (const readable of this.#withoutLostMetrics(message, queued, problems, fail)) {
          decoded.push(readable.decoded(result));
        }
      } catch (error) {
        if (!(error instanceof Error) || attachedSummary(error) === null) throw error;
        fail({ message, reason: error.message });
      }
      if (problems.length > 0) this.#onProblems(queued, problems);
    }
    observeUntil(batch.length);
    return { decoded, left: [] };
  }

  /**
   * The metrics that cannot be read become a dead letter of their own, whose retry does not repeat the other metrics.
   * @returns the message, unless nothing of it is left for the later steps
   */
  #withoutLostMetrics(
    message: StepMessage,
    queued: BatchMessage,
    problems: readonly SparkplugProblem[],
    fail: (failure: StepFailure) => void,
  ): StepMessage[] {
    const { id, source } = message;
    const { retried, ...whole } = source;
    const lost = problems.filter(({ kind }) => kind !== "detail");
    const isForLostMetrics = retried?.[0]?.path[0] === lostMetricsIndex;
    const [first] = lost;
    if (first === undefined) return [isForLostMetrics ? message.withSource(whole) : message];
    const reason = `cannot decode sparkplug: ${first.text}${lost.length > 1 ? `, and ${lost.length - 1} more` : ""}`;
    if (retried === undefined) {
      const checkpoint = { modules: 0, id, publication: queued.publication, inputId: id };
      const letter = message.withSource({ ...whole, checkpoint, retried: [{ id, path: [lostMetricsIndex] }] });
      fail({ message: letter, reason });
      return [message];
    }
    // If the birth has been forgotten since, the indexes of the rejected parts may now mean other metrics.
    if (!isForLostMetrics && this.#hasBirth(queued)) return [message];
    fail({ message, reason });
    return [];
  }

  #hasBirth(queued: BatchMessage): boolean {
    const topic = sparkplugTopicOf(queued.publication.topic.name);
    if (topic === null || topic.type.endsWith("BIRTH")) return true;
    return this.#births.birthFor(topic, this.#contextOf(queued)).metrics !== null;
  }

  #onProblems({ publication, retry }: BatchMessage, problems: readonly SparkplugProblem[]): void {
    const topic = sparkplugTopicOf(publication.topic.name);
    const lacksBirth = topic?.type.endsWith("DATA") === true && problems.some(({ kind }) => kind === "birth");
    if (lacksBirth && retry === undefined) this.#rebirths?.request(topic.node);
    const detail = problems.find(({ kind }) => kind === "detail");
    if (detail === undefined || this.#dependencies === null) return;
    const { clock, logger } = this.#dependencies;
    if (clock.now() < this.#nextWarningAt) return;
    this.#nextWarningAt = clock.now() + warningMilliseconds;
    const fields = { topic: localName(publication.topic.name), reason: attachedSummary(detail.error) ?? "" };
    logger.warn("Sparkplug property cannot be read; leaving it out", { ...fields, restrictedDetail: detail.text });
  }

  #decode(payload: Buffer, queued: BatchMessage, more: Partial<MessageContext>): ReturnType<Decoder["decode"]> {
    if (this.#decoder === null) throw new TypeError("the decode step is not open");
    if (!this.#isSparkplug) return this.#decoder.decode(payload);
    const context = { ...this.#contextOf(queued), ...more };
    const topic = this.#rebirths === null || context.isRetry ? null : sparkplugTopicOf(context.topic);
    if (topic?.type === "NBIRTH") this.#rebirths?.cancel(topic.node);
    return this.#decoder.decode(payload, context);
  }

  /** Updates the births from a message that produces no output. */
  #observe(queued: BatchMessage): void {
    const { publication, retry } = queued;
    const {
      payload,
      publisherId,
      topic: { name },
    } = publication;
    const marker = publisherId === birthsPublisher ? (JSON.parse(payload.toString()) as readonly string[]) : null;
    if (sparkplugTopicOf(name) === null) {
      if (marker?.[0] === deletedTenant) this.#births.forgetTenant(marker[1] ?? "");
      else if (marker !== null && marker[0] !== forgottenKey)
        this.#births.endUnless(this.#contextOf(queued), (key) => matchesBirth(marker, birthTopicOf(key)));
      return;
    }
    if ((retry?.modules ?? 0) > 0) return;
    try {
      if (marker === null) this.#decode(payload, queued, { isObserved: true });
      else
        this.#decode(Buffer.from(marker[1] ?? "", "base64"), queued, { isObserved: true, topic: certificateOf(name) });
    } catch {
      // The flow does not write this message. An unreadable birth shows in the messages that depend on it.
    }
  }

  #contextOf({ number, publication, retry }: BatchMessage): MessageContext {
    const { qos, retain, topic, receivedAt } = publication;
    const order = { number: Number(retry?.id ?? number), at: receivedAt, isRetry: retry !== undefined };
    const sequence = { sequenceCheck: this.#sequenceCheck, isRetained: retain };
    return { ...order, ...sequence, mayBeOvertaken: qos > 0, topic: topic.name, births: this.#births };
  }
}
