// Collects a few live messages, on which a flow or rule that does not exist yet can be previewed.
import { decodeForwardedProperties } from "../../foundation/codec/mod.ts";
import type { TrialMessage } from "../../mqtt/hooks/mod.ts";
import { isTopicFilter, localName, tenantField, topicMatches } from "../../foundation/protocol/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { OperationShard } from "./operation.ts";

/** Selects the messages to sample. */
export interface SampleArgs {
  /** Invalid filters match nothing. */
  readonly filters: readonly string[];
  /** How long to wait for messages, up to {@link sampleMillisecondsMax}. */
  readonly milliseconds: number;
}

/** The longest time that one call waits for messages. */
export const sampleMillisecondsMax = 3000;

const samplesMax = 10;

/** Larger payloads are skipped, because a preview returns every payload once per step. */
const payloadBytesMax = 64 * 1024;

/** Resolves when the time is over or ten messages have arrived. Afterwards the sampling costs nothing. */
export async function sampleMessages(shard: OperationShard, args: SampleArgs): Promise<readonly TrialMessage[]> {
  const { loop } = shard.context.dependencies;
  const filters = args.filters.filter(isTopicFilter);
  const samples: TrialMessage[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const published = (publication: Publication): void => {
    if (samples.length >= samplesMax || publication.payloadEnd - publication.payloadStart > payloadBytesMax) return;
    const topic = localName(publication.topic.name);
    for (const filter of filters) {
      if (!topicMatches(filter, topic)) continue;
      if (samples.push(sampleOf(publication.keep(), loop.wallTime())) === samplesMax) resolve();
      return;
    }
  };
  const end = (await shard.watches()).observe({ published, sent: () => {} });
  loop.after(Math.min(args.milliseconds, sampleMillisecondsMax), resolve);
  await promise;
  end();
  return samples;
}

/** The latest samples of all shards, oldest first. */
export function joinSamples(parts: readonly (readonly TrialMessage[])[]): readonly TrialMessage[] {
  return parts
    .flat()
    .toSorted((one, other) => one.at - other.at)
    .slice(-samplesMax);
}

function sampleOf(publication: Publication, at: number): TrialMessage {
  const { topic, payload, qos, retain, bytes, propertiesStart, propertiesEnd, publisherId, userName } = publication;
  return {
    topic: localName(topic.name),
    ...tenantField(topic.name),
    payload: Uint8Array.from(payload),
    qos,
    retain,
    properties: decodeForwardedProperties(bytes, propertiesStart, propertiesEnd),
    clientId: localName(publisherId),
    userName: userName || null,
    at,
  };
}
