import { types } from "node:util";
import { AuthenticationCounters } from "../../security/authentication/mod.ts";
import { HookStatistics } from "../../mqtt/hooks/mod.ts";
import { type DestinationStats, joinTenants, type StepStats, type StepStatsByName } from "../operations/mod.ts";
import { Statistics } from "../../mqtt/session/mod.ts";
import { type BrokerGauges, type BrokerStats, type ListenerStats, noneQueued } from "../shard/mod.ts";

/** Values that are identical on all shards or are maxima. They are combined with max instead of summed. */
const largestCounts = new Set<string>([
  "retainedMessages",
  "retainedBytes",
  "storeBytes",
  "lostBytes",
  "corrupt",
  "repairs",
  "reloads",
  "messagesMax",
  "bytesMax",
]);

/** Aggregates the statistics of several shards. */
export function sumStats(readings: readonly BrokerStats[]): BrokerStats {
  return readings.reduce(plus, emptyStats());
}

/** The statistics of a broker before any activity. */
export function emptyStats(): BrokerStats {
  const { otherShards: _, ...statistics } = structuredClone(new Statistics());
  return {
    statistics,
    gauges: noGauges,
    authentication: new AuthenticationCounters(),
    journal: { commits: 0, committedBytes: 0, failures: 0, storeBytes: 0, lostBytes: 0, corrupt: 0, repairs: 0 },
    hooks: new HookStatistics(),
    flows: [],
    queued: noneQueued,
    shards: [],
    steps: {},
    eventsDropped: 0,
    shardCrashes: 0,
  };
}

const noGauges: BrokerGauges = {
  sessions: 0,
  subscriptions: 0,
  sharedSubscriptions: 0,
  subscriptionBytes: 0,
  retainedMessages: 0,
  retainedBytes: 0,
  topicCacheEntries: 0,
  storeBytes: 0,
  storeRefuses: false,
  storeAlmostFull: false,
  listeners: [],
};

function plus(left: BrokerStats, right: BrokerStats): BrokerStats {
  const tenants = left.tenants ?? right.tenants;
  const reports = joinTenants([left.tenants?.reports ?? [], right.tenants?.reports ?? []]);
  const destinations = sumOfDestinations(left.destinations, right.destinations);
  return {
    ...(tenants === undefined ? {} : { tenants: { ...tenants, reports } }),
    ...(destinations === undefined ? {} : { destinations }),
    statistics: sum(left.statistics, right.statistics),
    gauges: sumOfGauges(left.gauges, right.gauges),
    authentication: sum(left.authentication, right.authentication),
    journal: sum(left.journal, right.journal),
    hooks: sumOfHooks(left.hooks, right.hooks),
    flows: [...left.flows, ...right.flows],
    queued: sum(left.queued, right.queued),
    shards: [...left.shards, ...right.shards],
    steps: sumOfSteps(left.steps, right.steps),
    eventsDropped: left.eventsDropped + right.eventsDropped,
    shardCrashes: left.shardCrashes + right.shardCrashes,
  };
}

/** Every shard reports all stored messages, so only readers and workers are summed. */
function sumOfDestinations(left?: DestinationStats, right?: DestinationStats): DestinationStats | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  return {
    // Every shard reports whole consumer groups.
    ...right,
    ...left,
    streams: joinByName([...left.streams, ...right.streams], (one, other) => ({
      readers: one.readers + other.readers,
      lagMax: Math.max(one.lagMax, other.lagMax),
      skipped: one.skipped + other.skipped,
      narrowedGaps: one.narrowedGaps + other.narrowedGaps,
    })),
    queues: joinByName([...left.queues, ...right.queues], (one, other) => ({
      workers: one.workers + other.workers,
      full: one.full || other.full,
    })),
  };
}

function joinByName<Report extends DestinationStats["streams" | "queues"][number]>(
  reports: readonly Report[],
  join: (one: Report, other: Report) => Partial<Report>,
): Report[] {
  const joined = new Map<string, Report>();
  for (const report of reports) {
    const key = `${report.tenant ?? ""}/${report.name}`;
    const known = joined.get(key);
    const newer = known !== undefined && known.nextOffset >= report.nextOffset ? known : report;
    joined.set(key, known === undefined ? report : { ...newer, ...join(known, report) });
  }
  return [...joined.values()];
}

/** During a hook reload, a rule or a counter may exist on only some of the shards. */
function sumOfHooks(left: BrokerStats["hooks"], right: BrokerStats["hooks"]): BrokerStats["hooks"] {
  const { rules, counters, ...others } = sum(left, right);
  return { ...others, rules: { ...right.rules, ...rules }, counters: { ...right.counters, ...counters } };
}

function sumOfSteps(left: StepStatsByName, right: StepStatsByName): StepStatsByName {
  const names = new Set([...Object.keys(left), ...Object.keys(right)]);
  return Object.fromEntries(
    Array.from(names, (name) => {
      const [one, other] = [left[name] ?? noSteps, right[name] ?? noSteps];
      return [name, { longest: Math.max(one.longest, other.longest), long: one.long + other.long }];
    }),
  );
}

const noSteps: StepStats = { longest: 0, long: 0 };

function sumOfGauges(left: BrokerGauges, right: BrokerGauges): BrokerGauges {
  const { listeners, storeRefuses, storeAlmostFull, refusals = [], faults = [], ...numbers } = left;
  const { listeners: more, storeRefuses: otherRefuses, storeAlmostFull: otherAlmostFull, ...rest } = right;
  const { refusals: otherRefusals = [], faults: otherFaults = [], ...others } = rest;
  const names = new Set([...listeners, ...more].map(({ name }) => name));
  return {
    ...sum(numbers, others),
    storeRefuses: storeRefuses || otherRefuses,
    storeAlmostFull: storeAlmostFull === true || otherAlmostFull === true,
    faults: [...faults, ...otherFaults],
    refusals: [...new Set([...refusals, ...otherRefusals])],
    listeners: Array.from(names, (name) => {
      const [first, second] = [listeners, more].map((list) => list.find((listener) => listener.name === name));
      return first === undefined || second === undefined
        ? ((first ?? second) as ListenerStats)
        : bothListeners(first, second);
    }),
  };
}

function bothListeners(left: ListenerStats, right: ListenerStats): ListenerStats {
  return {
    name: left.name,
    pendingHandshakes: left.pendingHandshakes + right.pendingHandshakes,
    failedHandshakes: sum(left.failedHandshakes, right.failedHandshakes),
    // Each shard reads the same files.
    certificates: left.certificates,
  };
}

/** Sums all numbers recursively, including the elements of numeric arrays. */
function sum<Numbers extends object>(left: Numbers, right: Numbers): Numbers {
  const others = right as Readonly<Record<string, unknown>>;
  return Object.fromEntries(
    Object.entries(left).map(([name, value]) => [name, sumOf(name, value, others[name])]),
  ) as Numbers;
}

function sumOf(name: string, left: unknown, right: unknown): unknown {
  // During a reload, an entry may exist on only one of the shards.
  if (right === undefined) return left;
  if (typeof left === "number" && typeof right === "number") {
    return largestCounts.has(name) ? Math.max(left, right) : left + right;
  }
  if (types.isFloat64Array(left) && types.isFloat64Array(right)) {
    return left.map((value, index) => value + (right[index] ?? 0));
  }
  return sum(left as object, right as object);
}

/** The statistics to keep for an ended shard: its counters, with all gauges reset. */
export function countersOf(reading: BrokerStats): BrokerStats {
  const { statistics, authentication, hooks, gauges, steps } = reading;
  const failed = gauges.listeners.map((listener) => ({ ...listener, pendingHandshakes: 0 }));
  const { destinations: _, ...rest } = reading;
  return {
    ...rest,
    statistics: {
      ...statistics,
      connections: 0,
      clients: 0,
      queuedBytes: 0,
      queues: 0,
      onlineQueues: 0,
      pendingConnectBytes: 0,
      willBytes: 0,
      delayedMessages: 0,
      delayedBytes: 0,
    },
    authentication: { ...authentication, waiting: 0, failingKeyServers: 0, failingDatabases: 0, failingServices: 0 },
    hooks: { ...hooks, parked: 0 },
    gauges: { ...noGauges, listeners: failed },
    queued: noneQueued,
    shards: [],
    steps: Object.fromEntries(Object.entries(steps).map(([name, { long }]) => [name, { longest: 0, long }])),
    shardCrashes: 0,
  };
}
