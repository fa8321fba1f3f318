import { queueKeys, streamKeys } from "../../../foundation/config/mod.ts";
import { localName, parseAddress, qualified, tenantField, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Destination, StreamCursor, StreamExtent } from "../../../storage/store/mod.ts";
import { driftingNodes, isNarrowed, type KnownDestination, type Streams } from "../../../mqtt/streams/mod.ts";
import { pageItemsMax } from "../pages.ts";
import { checkedTenant, isSelected, type TenantArgs } from "../tenants.ts";
import { checkedLimit, type DestinationLookup, notFound } from "./destination-lookup.ts";
import { groupReports } from "./group-operations.ts";
import type {
  ConsumersArgs,
  DestinationArgs,
  DestinationStats,
  DestinationUsage,
  GroupReport,
  ReaderReport,
  ShardConsumers,
  ShardConsumersArgs,
  StreamReport,
  WorkerReport,
  WorkQueueReport,
} from "./stream-reports.ts";

/** How long statistics wait for the store, before they report its previous response. */
const statsMilliseconds = 500;

interface List<Item> {
  readonly items: readonly Item[];
  readonly incomplete: boolean;
}

type Usage = Required<Omit<DestinationUsage, "id">>;

const unused: Usage = { consumers: 0, positionMin: Infinity, skipped: 0, isFull: false, narrowedGaps: 0 };

/** Reports the state of streams and queues, and their readers and workers. */
export class DestinationReports {
  readonly #lookup: DestinationLookup;
  /** The extents for statistics. Only one read runs at a time, so that reads do not pile up at a failing store. */
  #extents: ReadonlyMap<number, StreamExtent | null> = new Map();
  #groups: readonly GroupReport[] = [];
  #readingExtents: Promise<void> | null = null;

  constructor(lookup: DestinationLookup) {
    this.#lookup = lookup;
  }

  async streams(args: TenantArgs): Promise<List<StreamReport>> {
    const { streams, selected } = await this.#select("stream", args);
    return streams === null ? { items: [], incomplete: false } : this.#streamReports(streams, selected);
  }

  async queues(args: TenantArgs): Promise<List<WorkQueueReport>> {
    return this.#queueReports((await this.#select("queue", args)).selected);
  }

  async stream(args: DestinationArgs): Promise<{ readonly stream: StreamReport }> {
    const { streams, known } = await this.#lookup.find("stream", args, "available");
    const [stream] = (await this.#streamReports(streams, [known])).items;
    if (stream === undefined) throw notFound("stream", args.name);
    return { stream };
  }

  async queue(args: DestinationArgs): Promise<{ readonly queue: WorkQueueReport }> {
    const { known } = await this.#lookup.find("queue", args, "available");
    const [queue] = (await this.#queueReports([known])).items;
    if (queue === undefined) throw notFound("queue", args.name);
    return { queue };
  }

  /** Reports all destinations with this shard's readers and workers. Never rejects, and waits only briefly. */
  async stats(): Promise<DestinationStats> {
    const lookup = this.#lookup;
    const streams = await lookup.within(lookup.loaded(), statsMilliseconds).catch(() => null);
    if (streams === null) return { streams: [], queues: [] };
    this.#readingExtents ??= extentsOf(streams, [...streams.destinations.all.values()])
      .then((extents) => void (this.#extents = extents))
      .then(async () => void (this.#groups = await groupReports(streams, streams.destinations.groups.values())))
      .finally(() => void (this.#readingExtents = null));
    await lookup.within(this.#readingExtents, statsMilliseconds).catch(() => {
      // The store reports its own failures.
    });
    const all = [...streams.destinations.all];
    return {
      streams: all.flatMap(([id, known]) => streamReport(streams, known, this.#extents.get(id), usageOf(streams, id))),
      queues: all.flatMap(([id, known]) => queueReport(known, usageOf(streams, id))),
      ...(this.#groups.length > 0 && { groups: this.#groups }),
    };
  }

  /** Counts this shard's readers and workers. */
  async usage(ids: readonly number[]): Promise<readonly DestinationUsage[]> {
    const streams = await this.#lookup.loaded().catch(() => null);
    return streams === null ? [] : ids.map((id) => ({ id, ...usageOf(streams, id) }));
  }

  async readers(args: ConsumersArgs): Promise<List<ReaderReport> & { readonly total: number }> {
    const lookup = this.#lookup;
    const limit = checkedLimit(args.limit);
    const found = await lookup.find("stream", args, "available");
    const { streams, id } = found;
    const stored = await lookup.within(streams.access.read({ kind: "cursorsOfStream", id, limit: pageItemsMax }));
    const cursors = stored.cursors.map(cursorKey);
    const { parts, incomplete } = await lookup.call("shardConsumers", { id, tenant: args.tenant, limit, cursors });
    const extent = await lookup.read(found, streams.access.read({ kind: "extent", id }));
    const online = new Set(parts.flatMap(({ onlineCursors }) => onlineCursors));
    const others = stored.cursors.filter((cursor) => !online.has(cursorKey(cursor)));
    const offline = others
      .filter(({ clientId }) => isVisible(args, clientId))
      .map(({ clientId, filter, offset }) => {
        const names = { clientId: localName(clientId), filter: localName(filter) };
        return { ...names, online: false, offset, inflight: 0, skipped: Math.max(0, extent.first - offset) };
      });
    const items = [...parts.flatMap(({ readers }) => readers), ...offline]
      .toSorted((one, other) => one.offset - other.offset || compare(one.clientId, other.clientId))
      .slice(0, limit)
      .map((reader) => ({ ...reader, ...lossOf(reader, found.known), lag: lagOf(reader.offset, extent) }));
    const unlisted = stored.count - parts.reduce((sum, part) => sum + part.stored, 0) - others.length;
    const total = parts.reduce((sum, part) => sum + part.total, offline.length + Math.max(0, unlisted));
    return { items, total, incomplete };
  }

  async workers(args: ConsumersArgs): Promise<List<WorkerReport> & { readonly total: number }> {
    const limit = checkedLimit(args.limit);
    const { id } = await this.#lookup.find("queue", args, "available");
    const request = { id, tenant: args.tenant, limit, cursors: [] };
    const { parts, incomplete } = await this.#lookup.call("shardConsumers", request);
    const items = parts.flatMap(({ workers }) => workers).toSorted(busiestFirst);
    return { items: items.slice(0, limit), total: parts.reduce((sum, part) => sum + part.total, 0), incomplete };
  }

  /** Lists this shard's readers or workers of one destination. */
  async shardConsumers(args: ShardConsumersArgs): Promise<ShardConsumers> {
    const { id, limit } = args;
    const streams = await this.#lookup.loaded().catch(() => null);
    const all = [...(streams?.readers.of(id) ?? [])];
    const readers = all.filter(({ options }) => isVisible(args, options.clientId));
    const workers = [...(streams?.pumps.get(id)?.workers ?? [])].filter(({ clientId }) => isVisible(args, clientId));
    const stored = new Set(
      all
        .filter(({ options }) => options.session() !== null)
        .map(({ options }) => cursorKey({ clientId: options.clientId, filter: options.subscription })),
    );
    return {
      readers: readers
        .map(({ options, position: offset, inflight, lost: skipped }) => {
          const names = { clientId: localName(options.clientId), filter: localName(options.subscription) };
          return { ...names, online: true, offset, inflight, skipped };
        })
        .toSorted((one, other) => one.offset - other.offset)
        .slice(0, limit),
      workers: workers
        .map(({ clientId, held }) => ({ clientId: localName(clientId), inflight: held.size }))
        .toSorted(busiestFirst)
        .slice(0, limit),
      total: readers.length + workers.length,
      stored: stored.size,
      onlineCursors: args.cursors.filter((key) => stored.has(key)),
    };
  }

  async #select(
    kind: "stream" | "queue",
    { tenant }: TenantArgs,
  ): Promise<{ readonly streams: Streams | null; readonly selected: readonly KnownDestination[] }> {
    checkedTenant(tenant);
    const streams = await this.#lookup.loaded();
    if (streams !== null) await this.#lookup.refresh(streams, "available");
    const selected = [...(streams?.destinations.all.values() ?? [])]
      .filter(({ destination: { definition } }) => definition.kind === kind && isSelected(tenant, definition.name))
      .toSorted((one, other) => compare(one.destination.definition.name, other.destination.definition.name));
    return { streams, selected };
  }

  async #streamReports(streams: Streams, selected: readonly KnownDestination[]): Promise<List<StreamReport>> {
    // The extents are read first, so that a reader that keeps up shows no lag for messages that arrive in between.
    const extents = await this.#lookup.within(extentsOf(streams, selected));
    const { usages, incomplete } = await this.#usageOfAllShards(selected);
    const items = selected.flatMap((known) => {
      const { id } = known.destination;
      return streamReport(streams, known, extents.get(id), usages.get(id) ?? unused);
    });
    return { items, incomplete };
  }

  async #queueReports(selected: readonly KnownDestination[]): Promise<List<WorkQueueReport>> {
    const { usages, incomplete } = await this.#usageOfAllShards(selected);
    const items = selected.flatMap((known) => queueReport(known, usages.get(known.destination.id) ?? unused));
    return { items, incomplete };
  }

  async #usageOfAllShards(
    selected: readonly KnownDestination[],
  ): Promise<{ readonly usages: ReadonlyMap<number, Usage>; readonly incomplete: boolean }> {
    const usages = new Map<number, Usage>();
    if (selected.length === 0) return { usages, incomplete: false };
    const ids = selected.map(({ destination }) => destination.id);
    const { parts, incomplete } = await this.#lookup.call("destinationUsage", ids);
    for (const { id, consumers, positionMin, skipped, isFull, narrowedGaps } of parts.flat()) {
      const sum = usages.get(id) ?? unused;
      usages.set(id, {
        consumers: sum.consumers + consumers,
        positionMin: Math.min(sum.positionMin, positionMin),
        skipped: sum.skipped + skipped,
        narrowedGaps: sum.narrowedGaps + narrowedGaps,
        isFull: sum.isFull || isFull,
      });
    }
    return { usages, incomplete };
  }
}

/** A tenant does not see the readers from outside, such as flows, whose names may reveal other tenants. */
function isVisible({ tenant }: TenantArgs, clientId: string): boolean {
  return isSelected(tenant ?? undefined, clientId);
}

function cursorKey({ clientId, filter }: Pick<StreamCursor, "clientId" | "filter">): string {
  return `${clientId}\0${filter}`;
}

function compare(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}

function busiestFirst(one: WorkerReport, other: WorkerReport): number {
  return other.inflight - one.inflight || compare(one.clientId, other.clientId);
}

/** The topics of deleted messages are unknown, so a narrowed reader may have missed none of them. */
function lossOf(
  { filter, skipped }: Pick<ReaderReport, "filter" | "skipped">,
  { destination: { definition } }: KnownDestination,
): Pick<ReaderReport, "skipped" | "possiblySkipped"> {
  // A mount point narrows a reader too, and precedes the address.
  const { filter: narrowing } = parseAddress(filter) ?? { filter };
  const isUnsure =
    skipped > 0 && narrowing !== null && isNarrowed(definition, qualified(tenantOf(definition.name), narrowing));
  return isUnsure ? { skipped: 0, possiblySkipped: skipped } : { skipped };
}

function lagOf(position: number, { first, next, erased = 0 }: StreamExtent): number {
  return Math.max(0, next - Math.max(position, first + erased));
}

function usageOf(streams: Streams, id: number): Usage {
  const { readers, pumps } = streams;
  let positionMin = Infinity;
  for (const { position } of readers.of(id)) positionMin = Math.min(positionMin, position);
  const consumers = readers.of(id).size + (pumps.get(id)?.workers.size ?? 0);
  return {
    consumers,
    positionMin,
    skipped: readers.lost.get(id) ?? 0,
    isFull: streams.isFull(id),
    narrowedGaps: readers.narrowedGaps.get(id) ?? 0,
  };
}

async function extentsOf(
  { access }: Streams,
  selected: readonly KnownDestination[],
): Promise<ReadonlyMap<number, StreamExtent | null>> {
  const reads = selected
    .filter(({ destination }) => destination.definition.kind === "stream")
    .map(async ({ destination: { id } }) => [id, await access.read({ kind: "extent", id })] as const);
  return new Map(await Promise.all(reads));
}

function identityOf({ definition, declaredBy }: Destination): Pick<StreamReport, "name" | "tenant" | "source"> {
  const source = declaredBy === null ? "api" : declaredBy.length > 0 ? "configuration" : "removed";
  return { name: localName(definition.name), ...tenantField(definition.name), source };
}

/** Returns nothing for a queue, and for a stream without an extent. */
function streamReport(
  { access }: Streams,
  { destination }: KnownDestination,
  extent: StreamExtent | null | undefined,
  usage: Usage,
): StreamReport[] {
  const { definition } = destination;
  if (definition.kind !== "stream" || extent === null || extent === undefined) return [];
  const { first, next, bytes, oldest, newest } = extent;
  const report: StreamReport = {
    ...identityOf(destination),
    settings: {
      filter: localName(definition.filter),
      extra_filters: (definition.extraFilters ?? []).map((filter) => localName(filter)),
      max_age_seconds: definition.ageSecondsMax,
      max_bytes: definition.bytesMax,
      max_messages: definition.messagesMax,
      max_messages_per_topic: definition.messagesPerTopicMax ?? null,
      order_by: definition.orderBy ?? streamKeys.order_by.default,
      ack_timeout_seconds: definition.ackTimeoutSeconds ?? streamKeys.ack_timeout_seconds.default,
    },
    firstOffset: first,
    nextOffset: next,
    messages: next - first - (extent.erased ?? 0),
    purged: extent.purged ?? 0,
    erasing: extent.isErasing === true,
    bytes,
    oldestTime: oldest === null ? null : access.timestampOf(oldest, destination.id),
    newestTime: newest === null ? null : access.timestampOf(newest, destination.id),
    readers: usage.consumers,
    lagMax: lagOf(usage.positionMin, extent),
    skipped: usage.skipped,
    narrowedGaps: usage.narrowedGaps,
    corruptBlocks: extent.damagedBlocks,
    driftingNodes: driftingNodes(destination),
  };
  return [report];
}

/** Returns nothing for a stream. */
function queueReport({ destination, status: { next, queue } }: KnownDestination, usage: Usage): WorkQueueReport[] {
  const { definition } = destination;
  if (definition.kind !== "queue" || queue === null) return [];
  const { inflight, deadLetters, acknowledged, redelivered, expired, failing } = queue;
  const report: WorkQueueReport = {
    ...identityOf(destination),
    settings: {
      filter: localName(definition.filter),
      extra_filters: (definition.extraFilters ?? []).map((filter) => localName(filter)),
      max_attempts: definition.attemptsMax,
      ack_timeout_seconds: definition.ackTimeoutSeconds,
      retry_delay_seconds: definition.retryDelaySeconds ?? queueKeys.retry_delay_seconds.default,
      max_retry_delay_seconds: definition.retryDelaySecondsMax ?? queueKeys.max_retry_delay_seconds.default,
      order_by: definition.orderBy ?? null,
      min_worker_qos: definition.workerQosMin ?? queueKeys.min_worker_qos.default,
      max_dead_letter_age_seconds: definition.deadLetterAgeSecondsMax ?? null,
      max_messages: definition.messagesMax ?? Number.MAX_SAFE_INTEGER,
      max_bytes: definition.bytesMax ?? Number.MAX_SAFE_INTEGER,
      when_full: definition.whenFull,
    },
    nextOffset: next,
    bytes: queue.bytes + queue.deadLetterBytes,
    waiting: queue.messages - inflight,
    inflight,
    deadLetters,
    ...(failing > 0 && { failing }),
    workers: usage.consumers,
    acknowledged,
    redelivered,
    expired,
    purged: queue.purged ?? 0,
    full:
      usage.isFull ||
      queue.messages + deadLetters >= (definition.messagesMax ?? Infinity) ||
      queue.bytes + queue.deadLetterBytes >= (definition.bytesMax ?? Infinity),
  };
  return [report];
}
