// The table of losses: the messages that were lost without their publisher's knowledge, and the subscriptions that the
// access rules would now refuse. Like an alarm, an entry stays until an operator clears it.
import { fingerprintOf, ownText, safeText } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";

/** The problems under which losses are reported. */
export const lossProblems = [
  "messagesDropped",
  "publishDenied",
  "publishRefused",
  "subscriptionDenied",
  "workerDenied",
] as const;

/** What causes a loss. */
export interface LossCause {
  readonly problem: (typeof lossProblems)[number];
  /** The cause of a discard, or the reason of a drop, as the metrics label them. */
  readonly cause: string;
  /** The name of the rule or hook, or the file and line of the access rule. May be empty. */
  readonly source: string;
  /** For operators. It quotes neither a payload nor an access rule. */
  readonly reason: string;
  /** Changes with the rule or limit. For an access rule it is the rule's text, which not every account may read. */
  readonly version: string;
}

/** A client and a topic that a loss has affected. */
export interface LossSample {
  /** The subscriber, or the publisher of a message that was discarded or not retained. Empty if there is none. */
  readonly clientId: string;
  /** A topic name or filter. Empty for messages that were only in the store. */
  readonly topic: string;
  /** Milliseconds since the Unix epoch. */
  readonly lastAt: number;
}

/** An entry in the table of losses. */
export interface Loss extends LossCause {
  /** Equal on all shards and nodes, and after a restart. */
  readonly id: string;
  readonly tenant?: string;
  /** The lost messages. The jobs of a denied worker wait, and do not count. */
  readonly count: number;
  /** Milliseconds since the Unix epoch. */
  readonly firstAt: number;
  readonly lastAt: number;
  /** The first affected client and topic, followed by the most recent others. */
  readonly samples: readonly LossSample[];
}

const entriesMax = 512;
const samplesMax = 10;
const charactersMax = 256;
const quietMilliseconds = 86_400_000;
const knownByReason: ReadonlySet<string> = new Set(["access", "denied", "limit", "topic"]);

type Writable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };

/** Learns of each loss, in the middle of a delivery. `first`: the entry is new, or returns after a quiet day. */
export type LossListener = (loss: "first" | "further") => void;

interface EntryHost {
  readonly now: () => number;
  readonly onLoss: LossListener;
}

/** Collects the losses of one cause. */
export class LossEntry {
  readonly id: string;
  readonly tenant: string | undefined;
  cause: LossCause;
  lastAt: number;
  readonly #host: EntryHost;
  readonly #samples: Writable<LossSample>[] = [];
  #firstAt: number;
  #count = 0;

  constructor(tenant: string | undefined, cause: LossCause, host: EntryHost) {
    this.id = fingerprintOf(tenant, keyOf(cause));
    this.tenant = tenant;
    this.cause = cause;
    this.#host = host;
    this.#firstAt = this.lastAt = host.now();
  }

  /** Allocates nothing once the sample is full. The names may be qualified. */
  add(clientId: string, topic: string, count: number): void {
    const now = this.#host.now();
    if (now - this.lastAt >= quietMilliseconds) this.#restart(now);
    this.#host.onLoss(this.#samples.length === 0 ? "first" : "further");
    this.#count += count;
    this.lastAt = now;
    const client = bounded(clientId);
    const name = bounded(topic);
    const sample = this.#sampleFor(client, name);
    sample.clientId = client;
    sample.topic = name;
    sample.lastAt = now;
  }

  /** Adds the losses that the cause had in an earlier run. */
  addEarlier(earlier: Loss): void {
    const { count, firstAt, lastAt, samples } =
      this.#samples.length === 0 ? earlier : (joinLosses([earlier, this.report])[0] as Loss);
    this.#count = count;
    this.#firstAt = firstAt;
    this.lastAt = lastAt;
    this.#samples.splice(0, samplesMax, ...structuredClone(samples));
  }

  get report(): Loss {
    const { id, tenant, cause, lastAt } = this;
    const samples = this.#samples.map((sample) => ({
      clientId: shown(sample.clientId),
      topic: shown(sample.topic),
      lastAt: sample.lastAt,
    }));
    const counts = { count: this.#count, firstAt: this.#firstAt, lastAt };
    return { id, ...(tenant !== undefined && { tenant }), ...cause, ...counts, samples };
  }

  #restart(now: number): void {
    this.#firstAt = now;
    this.#count = this.#samples.length = 0;
  }

  /** The first sample stays. A client with many topics replaces its own samples, and not those of other clients. */
  #sampleFor(clientId: string, topic: string): Writable<LossSample> {
    const samples = this.#samples;
    let oldest: Writable<LossSample> | null = null;
    let oldestOwn: Writable<LossSample> | null = null;
    for (let index = 0; index < samples.length; index++) {
      const sample = samples[index] as Writable<LossSample>;
      if (sample.clientId === clientId && sample.topic === topic) return sample;
      if (index === 0) continue;
      if (oldest === null || sample.lastAt < oldest.lastAt) oldest = sample;
      if (sample.clientId === clientId && (oldestOwn === null || sample.lastAt < oldestOwn.lastAt)) oldestOwn = sample;
    }
    if (samples.length === samplesMax && oldest !== null) return oldestOwn ?? oldest;
    const added = { clientId, topic, lastAt: this.lastAt };
    samples.push(added);
    return added;
  }
}

/** The losses of one shard. Only the configuration and the tenants add causes, so a client cannot fill the table. */
export class LossTable {
  readonly #now: () => number;
  readonly #byTenant = new Map<string | undefined, Map<string, LossEntry>>();
  /** The entries of dropped messages again, by tenant and reason, so that a drop builds no key. */
  readonly #drops = new Map<string | undefined, Map<string, LossEntry>>();
  #limitVersions: Readonly<Record<string, string>> = {};
  #size = 0;
  #listener: LossListener | null = null;
  /** In a full table, causes may evict each other with every message, so no entry counts as new. */
  readonly #entryHost: EntryHost = {
    now: () => this.#now(),
    onLoss: (loss) => this.#listener?.(this.#size === entriesMax ? "further" : loss),
  };

  /** @param now returns milliseconds since the Unix epoch */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Sets or removes the table's only listener. */
  listen(listener: LossListener | null): void {
    this.#listener = listener;
  }

  /** Sets the version of the limits behind each cause. */
  setLimitVersions(versions: Readonly<Record<string, string>>): void {
    this.#limitVersions = versions;
    this.#drops.clear();
  }

  /** Returns "" for a cause that no limit is behind. */
  limitVersionOf(cause: string): string {
    return this.#limitVersions[cause] ?? "";
  }

  /** Returns the entry of a cause, which the first call creates. Add a loss to it at once. */
  open(tenant: string | undefined, cause: LossCause): LossEntry {
    const key = keyOf(cause);
    const known = this.#byTenant.get(tenant)?.get(key);
    // The line of an access rule changes when a rule is inserted above it.
    if (known !== undefined && known.cause.source !== cause.source) known.cause = cause;
    if (known !== undefined) return known;
    if (this.#size === entriesMax) this.#evict();
    const entry = new LossEntry(tenant, { ...cause, reason: shown(bounded(cause.reason)) }, this.#entryHost);
    this.#byTenant.set(tenant, (this.#byTenant.get(tenant) ?? new Map<string, LossEntry>()).set(key, entry));
    this.#size++;
    return entry;
  }

  /** Like {@link open}, for dropped messages. Allocates nothing if the entry exists. */
  openDrop(tenant: string | undefined, reason: string): LossEntry {
    const known = this.#drops.get(tenant)?.get(reason);
    if (known !== undefined) return known;
    const version = this.limitVersionOf(reason);
    const entry = this.open(tenant, { problem: "messagesDropped", cause: reason, source: "", reason: "", version });
    this.#drops.set(tenant, (this.#drops.get(tenant) ?? new Map<string, LossEntry>()).set(reason, entry));
    return entry;
  }

  /** Adds an entry of an earlier run, unless it has had no loss for a day. */
  restore(loss: Loss): void {
    const { tenant, problem, cause, source, reason, version } = loss;
    if (this.#now() - loss.lastAt >= quietMilliseconds) return;
    this.open(tenant, { problem, cause, source, reason, version }).addEarlier(loss);
  }

  /** Forgets the entries that have had no loss for a day, and returns the others. */
  list(): Loss[] {
    const now = this.#now();
    this.clear(({ lastAt }) => now - lastAt >= quietMilliseconds);
    return [...this.#byTenant.values()].flatMap((entries) => Array.from(entries.values(), ({ report }) => report));
  }

  /** Removes the selected entries, and returns their identifiers. */
  clear(selects: (entry: LossEntry) => boolean): string[] {
    const ids: string[] = [];
    for (const [tenant, entries] of this.#byTenant) {
      for (const [key, entry] of entries) if (selects(entry) && entries.delete(key)) ids.push(entry.id);
      if (entries.size === 0) this.#byTenant.delete(tenant);
    }
    this.#size -= ids.length;
    if (ids.length > 0) this.#drops.clear();
    return ids;
  }

  /** Gives up the quietest entry of the tenant that has the most entries. */
  #evict(): void {
    const largest = [...this.#byTenant.values()].reduce((one, other) => (other.size > one.size ? other : one));
    const quietest = [...largest.values()].reduce((one, other) => (other.lastAt < one.lastAt ? other : one));
    this.clear((entry) => entry === quietest);
  }
}

/** Merges the entries of several shards. The cause that has appeared last comes first. */
export function joinLosses(losses: readonly Loss[]): Loss[] {
  const oldestFirst = losses.toSorted((one, other) => one.firstAt - other.firstAt);
  return Array.from(Map.groupBy(oldestFirst, ({ id }) => id).values(), joinEntries).toReversed();
}

function joinEntries(same: readonly Loss[]): Loss {
  const first = same[0] as Loss;
  const newestFirst = same.flatMap(({ samples }) => samples).toSorted((one, other) => other.lastAt - one.lastAt);
  const pairs = Map.groupBy(
    [...first.samples.slice(0, 1), ...newestFirst],
    (each) => `${each.clientId}\0${each.topic}`,
  );
  const samples = Array.from(pairs.values(), (repeats) =>
    repeats.reduce((one, other) => (other.lastAt > one.lastAt ? other : one)),
  );
  return {
    ...first,
    count: same.reduce((sum, { count }) => sum + count, 0),
    lastAt: Math.max(...same.map(({ lastAt }) => lastAt)),
    samples: samples.slice(0, samplesMax),
  };
}

/** An access rule is known by its text. Other denials and the broker's own limits differ only in their reasons. */
function keyOf({ problem, cause, source, reason, version }: LossCause): string {
  const name = cause === "access" && version !== "" ? "" : knownByReason.has(cause) ? reason : source;
  return `${problem}\0${cause}\0${name}\0${version}`;
}

function bounded(name: string): string {
  return name.length <= charactersMax ? name : `${ownText(name.slice(0, charactersMax), name)}…`;
}

function shown(name: string): string {
  return safeText(localName(name).toWellFormed());
}
