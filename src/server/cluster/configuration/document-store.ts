// Stores the documents of the replicated configuration, and the nodes' reports on their files, in etcd.
import { AkasaError, type Steps } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import {
  allWith,
  decoded,
  encoded,
  type EtcdEntry,
  type EtcdRange,
  type EtcdTransaction,
  Prefix,
  putOf,
  valueOf,
} from "../etcd/etcd-keys.ts";
import type { EtcdUsage } from "../etcd/etcd-space.ts";
import { roomBytes } from "../log/retention-policy.ts";
import type { DocumentChange, Entry, Head, NodeReport, Segment, SettingsReport } from "./document.ts";
import { mergeEntries } from "./entries.ts";

/** Heads and reports share a prefix, so that one request finds all updates. */
const indexPrefix = "akasa/config/";
const headPrefix = Prefix.configHead;
const reportPrefix = `${indexPrefix}report/`;
const settingsPrefix = `${indexPrefix}settings/`;
const rankPrefix = `${indexPrefix}rank/`;
const importPrefix = `${indexPrefix}import/`;
/** `<document> <segment> <number>`, with the document ID URL-encoded. */
const partPrefix = "akasa/config-part/";

/** Small, because etcd keeps its latest Raft entries in memory whatever their size. */
const partBytes = 64 * 1024;
const partsPerRead = 16;
const concurrentWrites = 8;
const commitsKept = 64;

/** Leaves out more versions than a node can have applied beyond those that a recovered etcd member knows. */
const recoveryVersionGap = 1_000_000;

/** The size limit of all documents together. They are never compacted, so they reduce the room for the log. */
export function configurationBytesMax({ quotaBytes }: Pick<EtcdUsage, "quotaBytes">): number {
  return Math.min(48 * 1024 * 1024, quotaBytes / 16);
}

/** Dependencies of a {@link DocumentStore}. */
export interface DocumentStoreOptions {
  readonly client: Pick<EtcdClient, "call">;
  readonly usage: () => Promise<EtcdUsage>;
  /** Returns a unique string without spaces. */
  readonly token: () => string;
  /** Runs interruptible work. */
  readonly finish: <Result>(steps: Steps<Result>) => Promise<Result>;
}

/** A later change has deleted the segment. The caller has to refresh and retry. */
export class SegmentReplaced extends Error {
  override readonly name = "SegmentReplaced";
}

/** etcd did not respond to the commit itself, which may therefore have succeeded. */
export class CommitUncertain extends Error {
  override readonly name = "CommitUncertain";
}

/** The segments of a new version: those that stay, and the content of the one that is added. */
interface Layout {
  readonly kept: readonly Segment[];
  readonly added: Buffer | null;
}

/** A cache of the heads and reports, and access to the segments. All methods throw EtcdUnavailable or EtcdError. */
export class DocumentStore {
  readonly heads: Map<string, Head> = new Map();
  /** The version of each document's latest import. */
  readonly imports: Map<string, number> = new Map();
  /** By node name. A report outlives its node's lease. */
  readonly reports: Map<string, NodeReport> = new Map();
  /** By node name. */
  readonly settings: Map<string, SettingsReport> = new Map();
  /** By node name. A new cluster takes the files of the node with the highest rank. */
  readonly ranks: Map<string, number> = new Map();
  readonly #options: DocumentStoreOptions;
  #revision = 0;

  constructor(options: DocumentStoreOptions) {
    this.#options = options;
  }

  /** The etcd revision that the cache reflects. */
  get revision(): number {
    return this.#revision;
  }

  /** Updates the cache with a linearizable read, which fails without a quorum. */
  async refresh(): Promise<void> {
    const { header, kvs = [] } = await this.#range({
      ...allWith(indexPrefix),
      min_mod_revision: `${this.#revision + 1}`,
    });
    // A concurrent refresh has already returned a newer state.
    if (Number(header.revision) < this.#revision) return;
    this.#revision = Number(header.revision);
    for (const entry of kvs) {
      const key = keyOf(entry);
      if (key.startsWith(reportPrefix)) this.reports.set(key.slice(reportPrefix.length), valueOf(entry) as NodeReport);
      if (key.startsWith(importPrefix)) this.imports.set(key.slice(importPrefix.length), valueOf(entry) as number);
      if (key.startsWith(rankPrefix)) this.ranks.set(key.slice(rankPrefix.length), valueOf(entry) as number);
      if (key.startsWith(settingsPrefix))
        this.settings.set(key.slice(settingsPrefix.length), valueOf(entry) as SettingsReport);
      if (!key.startsWith(headPrefix)) continue;
      this.heads.set(key.slice(headPrefix.length), {
        ...(valueOf(entry) as Head),
        revision: Number(entry.mod_revision),
      });
    }
  }

  /** Writes only the reports that have changed. */
  async report(node: string, files: NodeReport, settings?: SettingsReport): Promise<void> {
    const update = (prefix: string, before: unknown, value: unknown): object[] =>
      JSON.stringify(value) === JSON.stringify(before) ? [] : [putOf(`${prefix}${node}`, value)];
    const success = [
      ...update(reportPrefix, this.reports.get(node), files),
      ...update(settingsPrefix, this.settings.get(node), settings),
    ];
    if (success.length > 0) await this.#transact({ success });
  }

  async rank(node: string, rank: number): Promise<void> {
    if (this.ranks.get(node) !== rank) await this.#transact({ success: [putOf(`${rankPrefix}${node}`, rank)] });
    this.ranks.set(node, rank);
  }

  /** @throws SegmentReplaced */
  async read(id: string, segment: Segment): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let first = 0; first * partBytes < segment.bytes; first += partsPerRead) {
      const [key, range_end] = [first, first + partsPerRead].map((part) => encoded(partKey(id, segment, part)));
      const { kvs = [] } = await this.#range({ key, range_end });
      parts.push(...kvs.map(({ value }) => decoded(value)));
    }
    const content = Buffer.concat(parts);
    if (content.length !== segment.bytes) throw new SegmentReplaced();
    return content;
  }

  /** The entries in these segments that are newer than `version`, one per name. @throws SegmentReplaced */
  async entriesAfter(id: string, segments: readonly Segment[], version: number): Promise<Entry[]> {
    let entries: Entry[] = [];
    for (const segment of segments) {
      if (segment.version <= version) continue;
      const stored = JSON.parse((await this.read(id, segment)).toString()) as Entry[];
      entries = entries.concat(stored.filter((entry) => entry.version > version));
    }
    return this.#options.finish(mergeEntries(entries));
  }

  /**
   * Commits a change by compare-and-swap. Returns the new version, or null if `before` is no longer the head.
   * @throws AkasaError `usage` if the size limit would be exceeded, `broker_unreachable` if etcd is full;
   * SegmentReplaced, CommitUncertain
   */
  async commit(id: string, before: Head | undefined, change: DocumentChange): Promise<number | null> {
    const version = (before?.version ?? 0) + 1;
    const { kept, added } = await this.#layoutOf(id, before?.segments ?? [], change, version);
    const token = this.#options.token();
    const segment: Segment = { id: token, version, bytes: added?.length ?? 0 };
    const segments = added === null ? kept : [...kept, segment];
    await this.#checkSize(id, segments, segment.bytes, change);
    const head: Omit<Head, "revision"> = {
      epoch: before?.epoch ?? token,
      version,
      segments,
      commits: [...(before?.commits ?? []), token].slice(-commitsKept),
      ...(change.kind === "content" && change.isRollback === true ? { isRollback: true } : {}),
    };
    const key = `${headPrefix}${id}`;
    const compare = [{ key: encoded(key), target: "MOD", result: "EQUAL", mod_revision: `${before?.revision ?? 0}` }];
    const [last, ...staged] = partsOf(id, segment, added).toReversed();
    // Only a commit deletes the parts of another writer, and then this comparison fails.
    for (let at = 0; at < staged.length; at += concurrentWrites) {
      const writes = staged.slice(at, at + concurrentWrites).map((put) => this.#transact({ compare, success: [put] }));
      if ((await Promise.all(writes)).includes(false)) return null;
    }
    const success = [putOf(key, head), ...(last === undefined ? [] : [last]), ...deletionsAround(id, segments)];
    if ("isImport" in change) success.push(putOf(`${importPrefix}${id}`, version));
    const isCommitted = await this.#transact({ compare, success }).catch(() => null);
    if (isCommitted === true) return version;
    // The client repeats a request whose response was lost, and the repetition fails its comparison.
    await this.refresh().catch(() => {
      throw new CommitUncertain();
    });
    const current = this.heads.get(id);
    if (current?.commits.includes(token) === true) return version;
    // A request that has timed out can still be applied as long as the head is unchanged.
    if (isCommitted === null && current?.revision === before?.revision) throw new CommitUncertain();
    return null;
  }

  /** Entries are appended as a new segment, which absorbs the newest segments that are not much larger. */
  async #layoutOf(id: string, segments: readonly Segment[], change: DocumentChange, version: number): Promise<Layout> {
    if (change.kind === "content") return { kept: [], added: change.content };
    if (change.kind === "retire") {
      if (change.names.length === 0) return { kept: [], added: null };
      const [names, tombstones] = [new Set(change.names), change.tombstones];
      const staying = (await this.entriesAfter(id, segments, 0)).filter(({ name }) => !names.has(name));
      return { kept: [], added: jsonOf([...staying, ...tombstones.map((name) => ({ name, version, lines: [] }))]) };
    }
    const entries = change.entries.map((entry) => ({ ...entry, version }));
    const kept = [...segments];
    let bytes = jsonOf(entries).length;
    while ((kept.at(-1)?.bytes ?? Infinity) <= 2 * bytes) bytes += (kept.pop() as Segment).bytes;
    const absorbed = await this.entriesAfter(id, segments.slice(kept.length), 0);
    return { kept, added: jsonOf(await this.#options.finish(mergeEntries([...absorbed, ...entries]))) };
  }

  async #checkSize(id: string, segments: readonly Segment[], written: number, change: DocumentChange): Promise<void> {
    const usage = await this.#options.usage();
    const others = [...this.heads].flatMap(([other, head]) => (other === id ? [] : head.segments));
    const total = bytesOf([...others, ...segments]);
    // An import leaves room for changes.
    const limit = configurationBytesMax(usage) * ("isImport" in change ? 0.75 : 1);
    // Revoking access must remain possible at the limit.
    const isRemoval = change.kind === "entries" && change.entries.every(({ lines }) => lines.length === 0);
    if (total > (isRemoval ? 2 : 1) * limit && bytesOf(segments) > bytesOf(this.heads.get(id)?.segments ?? [])) {
      const sizes = `${Math.ceil(total / 1024)} KiB, and the limit is ${Math.floor(limit / 1024)} KiB`;
      const advice = "nothing was changed; copy the file to every node instead";
      throw new AkasaError("usage", `the replicated configuration would take ${sizes}: ${advice}`);
    }
    if (usage.hasAlarm || (written > roomBytes(usage) && !isRemoval)) {
      throw new AkasaError("broker_unreachable", "etcd has no space at the moment; nothing was changed");
    }
  }

  async #range(request: object): Promise<EtcdRange> {
    return (await this.#options.client.call("/v3/kv/range", request)) as EtcdRange;
  }

  async #transact(request: object): Promise<boolean> {
    return ((await this.#options.client.call("/v3/kv/txn", request)) as EtcdTransaction).succeeded === true;
  }
}

/**
 * Reads all documents, and returns a function that writes them to the etcd of a recovered cluster.
 * @throws EtcdUnavailable, EtcdError
 */
export async function saveDocuments(client: Pick<EtcdClient, "call">): Promise<() => Promise<void>> {
  const puts: object[] = [];
  for (const prefix of [partPrefix, headPrefix, importPrefix]) {
    const { range_end } = allWith(prefix);
    for (let from = prefix; ;) {
      const request = { key: encoded(from), range_end, limit: `${partsPerRead}` };
      const { kvs = [] } = (await client.call("/v3/kv/range", request)) as EtcdRange;
      for (const entry of kvs) {
        const head = prefix === headPrefix ? (valueOf(entry) as Head) : null;
        if (head === null) puts.push({ request_put: { key: entry.key, value: entry.value } });
        else puts.push(putOf(keyOf(entry), { ...head, version: head.version + recoveryVersionGap }));
        from = `${keyOf(entry)}\0`;
      }
      if (kvs.length < partsPerRead) break;
    }
  }
  return async () => {
    for (const put of puts) await client.call("/v3/kv/txn", { success: [put] });
  };
}

function keyOf({ key }: EtcdEntry): string {
  return decoded(key).toString();
}

function jsonOf(entries: readonly Entry[]): Buffer {
  return Buffer.from(JSON.stringify(entries));
}

function bytesOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, 0);
}

function documentPrefix(id: string): string {
  return `${partPrefix}${encodeURIComponent(id)} `;
}

function segmentPrefix(id: string, segment: Segment): string {
  return `${documentPrefix(id)}${segment.id} `;
}

function partKey(id: string, segment: Segment, part: number): string {
  return `${segmentPrefix(id, segment)}${String(part).padStart(6, "0")}`;
}

function partsOf(id: string, segment: Segment, content: Buffer | null): object[] {
  return Array.from({ length: Math.ceil(segment.bytes / partBytes) }, (_, part) => {
    const value = encoded(content?.subarray(part * partBytes, (part + 1) * partBytes) ?? "");
    return { request_put: { key: encoded(partKey(id, segment, part)), value } };
  });
}

/** Deletes all parts of a document except these segments, including the parts that failed writers have left behind. */
function deletionsAround(id: string, segments: readonly Segment[]): object[] {
  const whole = allWith(documentPrefix(id));
  const kept = segments.map((segment) => segmentPrefix(id, segment)).toSorted();
  const starts = [whole.key, ...kept.map((prefix) => allWith(prefix).range_end)];
  const ends = [...kept.map((prefix) => encoded(prefix)), whole.range_end];
  return starts.map((key, at) => ({ request_delete_range: { key, range_end: ends[at] } }));
}
