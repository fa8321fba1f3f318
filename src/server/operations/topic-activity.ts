// The operations behind the topic explorer. The explorer's index is in the HTTP layer (src/admin/http/topics), because
// only one place that sees all shards can count distinct topics.
import { decodeForwardedProperties } from "../../foundation/codec/mod.ts";
import {
  isQualified,
  isStateTopic,
  localName,
  type Properties,
  type Qos,
  qualified,
  type TopicFilter,
  type TopicName,
} from "../../foundation/protocol/mod.ts";
import type { Publication, RetainedPage } from "../../storage/store/mod.ts";
import type { OperationShard } from "./operation.ts";
import { checkedTenant, routedTopicOf, type TenantArgs } from "./tenants.ts";

/** Size limits of the payload in a {@link TopicSample}. */
export const sampleBytes: Readonly<Record<"preview" | "usual" | "followed", number>> = {
  /** Always kept, whatever the load. */
  preview: 256,
  usual: 64 * 1024,
  /** For a topic that a user has opened. */
  followed: 1024 * 1024,
};

/** A copy of a message. Bytes are Latin-1 strings, which take far less memory than small buffers. */
export interface TopicSample {
  /** Milliseconds since the Unix epoch. */
  readonly time: number;
  readonly qos: Qos;
  readonly retain: boolean;
  /** Empty for the broker itself. */
  readonly publisherId: string;
  readonly payloadBytes: number;
  /** Truncated if it is shorter than `payloadBytes`. */
  readonly payload: string;
  /** Encoded properties; see {@link propertiesOfSample}. Null if they exceeded the size limit. */
  readonly properties: string | null;
  /** Seconds; -1 if the message does not expire. */
  readonly messageExpiryInterval: number;
}

/** What happened on one topic of one shard since the previous poll. */
export interface TopicActivity {
  readonly topic: string;
  readonly messages: number;
  /** Oldest first. Only the last message, unless the topic is followed. */
  readonly samples: readonly TopicSample[];
  /** Whether the topic has a retained message now. Null if no message had the retain flag. */
  readonly isRetained: boolean | null;
}

/** Arguments of the `topicActivity` operation. Collecting starts with the first call, for one tenant or for none. */
export interface ActivityArgs extends TenantArgs {
  /** A random ID. Collecting stops when the ID is not polled for ten seconds. */
  readonly watch: string;
  /** Topics for which every message is wanted. */
  readonly follow: readonly string[];
  /** Stops collecting. */
  readonly end?: boolean;
}

/** A batch of active topics. */
export interface ActivityReport {
  readonly topics: readonly TopicActivity[];
  /** Topics that wait for a later call. */
  readonly backlog: number;
  /** Messages that were not recorded because a buffer was full. */
  readonly missed: number;
  /** True if a shard did not respond. */
  readonly incomplete: boolean;
  /** Increases when the tenant is deleted. Absent: 0. */
  readonly deletions?: number;
}

export const noActivity: ActivityReport = Object.freeze({ topics: [], backlog: 0, missed: 0, incomplete: true });

/** Returns a batch of the topics that were active since the previous call with the same `watch` ID. */
export async function readActivity({ watches, context }: OperationShard, args: ActivityArgs): Promise<ActivityReport> {
  const report = (await watches()).readActivity(args);
  const deletions = context.statistics.tenants.all.get(args.tenant ?? "")?.deletions ?? 0;
  return deletions === 0 ? report : { ...report, deletions };
}

/** Concatenates the shards' batches. A topic appears once for each shard on which it was published. */
export function joinActivity(parts: readonly ActivityReport[], missing: number): ActivityReport {
  const deletions = Math.max(0, ...parts.map((part) => part.deletions ?? 0));
  return {
    topics: parts.flatMap(({ topics }) => topics),
    backlog: parts.reduce((sum, { backlog }) => sum + backlog, 0),
    missed: parts.reduce((sum, { missed }) => sum + missed, 0),
    incomplete: missing > 0,
    ...(deletions > 0 && { deletions }),
  };
}

/** Client identifiers in samples are truncated to this length. */
const publisherCharactersMax = 256;

/**
 * Copies a message, with at most `bytesMax` bytes each of payload and properties.
 * @param epoch the origin of the monotonic clock, in milliseconds since the Unix epoch
 */
export function sampleOf(publication: Publication, bytesMax: number, epoch: number): TopicSample {
  const { bytes, payloadStart, payloadEnd, propertiesStart, propertiesEnd } = publication;
  const fits = propertiesEnd - propertiesStart <= bytesMax;
  return {
    time: Math.round(epoch + publication.receivedAt),
    qos: publication.qos,
    retain: publication.retain,
    publisherId: localName(publication.publisherId).slice(0, publisherCharactersMax),
    payloadBytes: payloadEnd - payloadStart,
    payload: bytes.toString("latin1", payloadStart, Math.min(payloadEnd, payloadStart + bytesMax)),
    properties: fits ? bytes.toString("latin1", propertiesStart, propertiesEnd) : null,
    messageExpiryInterval: publication.messageExpiryInterval,
  };
}

/** The estimated memory of a sample. */
export function memoryOfSample({ payload, properties, publisherId }: TopicSample): number {
  return 160 + payload.length + (properties?.length ?? 0) + publisherId.length;
}

/** Decodes the MQTT 5 properties of a sample. Returns null if they were not recorded. */
export function propertiesOfSample({ properties, messageExpiryInterval }: TopicSample): Properties | null {
  if (properties === null) return null;
  const decoded = decodeForwardedProperties(Buffer.from(properties, "latin1"), 0, properties.length);
  return messageExpiryInterval < 0 ? decoded : { ...decoded, messageExpiryInterval };
}

/** Arguments of the `retainedSamples` operation. */
export interface RetainedSamplesArgs extends TenantArgs {
  /** Only this topic, with a longer payload. Default: previews of all topics, including those that begin with `$`. */
  readonly topic?: string;
  /** Only the messages whose payload contains this text, ignoring case. The first mebibyte of each is searched. */
  readonly contains?: string;
  /** The `next` cursor of the previous page. */
  readonly after?: string | null;
}

/** A page of retained messages. An empty page is not necessarily the last. */
export interface RetainedSamples {
  readonly items: readonly { readonly topic: string; readonly sample: TopicSample }[];
  readonly next: string | null;
}

const retainedPerPage = 500;
/** A page of a search ends with the message that reaches this many payload bytes, because searching blocks clients. */
const searchedBytesMax = 256 * 1024;

/**
 * Returns a page of the retained messages of one tenant, or of the retained messages without a tenant.
 * @throws TypeError if the topic or tenant is invalid
 */
export function listRetainedSamples({ context }: OperationShard, args: RetainedSamplesArgs): RetainedSamples {
  const { retained, turn, loop } = context.dependencies;
  const { topic, after = null } = args;
  const tenant = checkedTenant(args.tenant);
  turn.refreshNow();
  const epoch = loop.wallTime() - turn.now;
  const itemsOf = (messages: readonly (Publication | null)[], bytesMax: number): RetainedSamples["items"] =>
    messages
      .filter((message): message is Publication => message !== null && message.secondsLeft(turn.now) !== 0)
      .filter(({ topic: { name } }) => (tenant === undefined ? !isQualified(name) : !isStateTopic(name)))
      .map((message) => ({ topic: localName(message.topic.name), sample: sampleOf(message, bytesMax, epoch) }));
  if (topic !== undefined) {
    return { items: itemsOf([retained.get(routedTopicOf({ topic, tenant }))], sampleBytes.followed), next: null };
  }
  // A tenant's `$` topics have a root of their own. The first character of the cursor is the index of the filter.
  const filters = tenant === undefined ? [null] : [qualified(tenant, "#"), `${qualified(tenant, "$").slice(0, -1)}#`];
  const index = Number(after?.[0] ?? 0);
  const start = after === null || after.length === 1 ? null : (after.slice(2) as TopicName);
  const page = retained.page(filters[index] as TopicFilter | null, start, retainedPerPage);
  const { messages, next } = args.contains === undefined ? page : searched(page, args.contains.toLowerCase());
  const following = index + 1 < filters.length ? String(index + 1) : null;
  return { items: itemsOf(messages, sampleBytes.preview), next: next === null ? following : `${index}:${next}` };
}

/** @param text in lower case */
function searched({ messages, next }: RetainedPage, text: string): RetainedPage {
  const found: Publication[] = [];
  let bytes = 0;
  for (const message of messages) {
    const payload = message.payload.subarray(0, sampleBytes.followed);
    const content = Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString("utf8");
    if (content.toLowerCase().includes(text)) found.push(message);
    bytes += payload.length;
    if (bytes >= searchedBytesMax) return { messages: found, next: message.topic.name };
  }
  return { messages: found, next };
}
