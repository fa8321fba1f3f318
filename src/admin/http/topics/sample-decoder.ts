import { isUtf8 } from "node:buffer";
import { nextTurn } from "../../../foundation/base/mod.ts";
import { propertiesOfSample, type TopicSample } from "../../../server/operations/mod.ts";
import type { ScopedBroker } from "../auth/tenant-scope.ts";
import { isTopicName } from "../../../foundation/protocol/mod.ts";
import type { TopicIndex } from "./topic-index.ts";

/** How to decode: like a flow, or with formats. Without either, the format is detected. */
export interface Decoding {
  readonly flow?: string | undefined;
  readonly formats: readonly string[];
  /** Null: the default limit on values. */
  readonly valuesMax: number | null;
}

/** The `decoded` field of a message. */
export interface ShownDecoding {
  readonly format: string;
  readonly json?: string;
  readonly error?: string;
}

/** Bytes of input and output for one request. The decoders limit each payload. */
const requestBytesMax = 512 * 1024;

const sparkplugData = /(^|\/)(spBv1\.0\/[^/]+\/[ND])(?:DATA|DEATH|CMD)\//;

/** Decodes the messages of one topic for one request, each in its own turn. */
export class SampleDecoder {
  readonly #broker: ScopedBroker;
  readonly #index: TopicIndex;
  readonly #topic: string;
  readonly #decoding: Decoding;
  #room = requestBytesMax;
  #births: Promise<readonly TopicSample[]> | null = null;

  constructor(broker: ScopedBroker, index: TopicIndex, topic: string, decoding: Decoding) {
    this.#broker = broker;
    this.#index = index;
    this.#topic = topic;
    this.#decoding = decoding;
  }

  /** Returns null if the payload needs no decoding or has no known format. */
  async decode(sample: TopicSample): Promise<ShownDecoding | null> {
    const { flow, formats, valuesMax } = this.#decoding;
    const topic = this.#topic;
    const payload = Buffer.from(sample.payload, "latin1");
    const contentType = propertiesOfSample(sample)?.contentType ?? "";
    const isChosen = flow !== undefined || formats.length > 0;
    const isDeclared = topic.includes("spBv1.0/") || /cbor|pack/i.test(contentType);
    if (payload.length === 0 || (!isChosen && !isDeclared && isUtf8(payload))) return null;
    const failure = (error: string): ShownDecoding | null =>
      isChosen || isDeclared ? { format: formats.join(","), error } : null;
    if (payload.length < sample.payloadBytes) return failure("the payload is truncated");
    if (this.#room <= 0) return failure("too much data for one request; only newer messages were decoded");
    await nextTurn();
    const message = { topic, payload, contentType, valuesMax, ...(await this.#birthBefore(sample)) };
    const result = await (flow === undefined
      ? this.#broker.call("decodePayload", { ...message, formats })
      : this.#broker.call("decodeLikeFlow", { ...message, flow }));
    this.#room -=
      payload.length + (message.birth?.payload.length ?? 0) + (result?.ok === true ? result.json.length : 0);
    if (result === null) return flow === undefined ? null : failure(`no flow named ${flow} is running`);
    return result.ok ? { format: result.format, json: result.json } : { format: result.format, error: result.error };
  }

  /** Finds the Sparkplug birth that defines a message's aliases, among the recent and the retained messages. */
  async #birthBefore({ time }: TopicSample): Promise<{ birth?: { topic: string; payload: Buffer } }> {
    const topic = this.#topic.replace(sparkplugData, "$1$2BIRTH/");
    if (topic === this.#topic) return {};
    const births = await (this.#births ??= this.#readBirths(topic));
    // Each shard rounds its times to milliseconds.
    const birth = births.findLast((each) => each.time <= time + 2);
    if (birth === undefined || birth.payload.length < birth.payloadBytes) return {};
    return { birth: { topic, payload: Buffer.from(birth.payload, "latin1") } };
  }

  async #readBirths(name: string): Promise<readonly TopicSample[]> {
    const births = (this.#index.find(name)?.history ?? []).filter(({ id }) => id > 0).map(({ sample }) => sample);
    for (const topic of [name, `$sparkplug/certificates/${name}`]) {
      if (this.#index.find(topic) === null || !isTopicName(topic)) continue;
      const page = await this.#broker.call("retainedSamples", { topic });
      births.push(...(page?.items ?? []).map(({ sample }) => sample));
    }
    return births.toSorted((a, b) => a.time - b.time);
  }
}
