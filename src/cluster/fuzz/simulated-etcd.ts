import type { AlarmOutcome, EtcdUsage } from "../etcd/etcd-space.ts";
import type { Progress } from "../node/membership.ts";
import {
  compactedCode,
  EtcdClient,
  EtcdError,
  EtcdUnavailable,
  type Stream,
  type StreamEvents,
} from "../etcd/etcd-client.ts";
import { Prefix } from "../etcd/etcd-keys.ts";
import type { LogEntry } from "../log/log-messages.ts";
import { fenceValue } from "../log/fence.ts";
import { field, FieldReader, numberField, type Pieces } from "../etcd/protocol-buffers.ts";
import { Lane, type Life, type Timeline } from "../../base/fuzz/timeline.ts";

/** Lease duration: the default of `cluster.lease_seconds`. */
export const leaseMilliseconds = 3000;

/** Running nodes and slot owners. Entries are immutable, so object identity stands in for etcd's revision. */
export interface Members {
  readonly nodes: ReadonlyMap<number, { readonly run: string; readonly isReady: boolean }>;
  readonly slots: ReadonlyMap<number, { readonly node: number; readonly run: string; readonly round: number }>;
  /** Position of the last record of the log. */
  readonly end: number;
}

/** The network conditions between a node and etcd. */
export interface EtcdReach {
  /** `flaky`: requests and responses get lost, or arrive long after a retry. */
  state: "good" | "flaky" | "cut";
  /** Typical delay of a log record on its way to the node. */
  lagMilliseconds: number;
}

/** Thrown by a write during the NOSPACE alarm. */
class NoSpace extends Error {}

/** A simulated etcd. It holds the log in etcd's wire format, and the state that `Membership` maintains. */
export class SimulatedEtcd {
  /** One entry per revision, including revisions written by progress reports. */
  readonly log: LogEntry[] = [];
  readonly progress: Map<number, Progress> = new Map();
  quotaBytes: number = 1024 ** 3;
  hasAlarm = false;
  compactedTo = 0;
  #usedBytes = 0;
  /** The Raft term. */
  term = 1;
  /** Called for each new record. */
  readonly watchers: Set<() => void> = new Set();
  readonly #timeline: Timeline;
  readonly #nodes = new Map<number, { readonly run: string; readonly isReady: boolean }>();
  readonly #slots = new Map<number, { readonly node: number; readonly run: string; readonly round: number }>();
  /** Lease expiry time per incarnation. */
  readonly #leases = new Map<string, number>();
  /** Proposals made while there is no quorum; null while there is a quorum. */
  #proposed: (() => void)[] | null = null;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
    this.#expire();
  }

  /** Applies a change. Without a quorum, the change is either delayed or lost. */
  propose(change: () => void): void {
    if (this.#proposed === null) change();
    else if (this.#timeline.oneIn(2)) this.#proposed.push(change);
  }

  get hasQuorum(): boolean {
    return this.#proposed === null;
  }

  loseMajority(): void {
    this.#proposed ??= [];
  }

  /** Elects a leader, which resets every lease to its full duration. */
  elect(): void {
    const proposed = this.#proposed ?? [];
    this.#proposed = null;
    this.term++;
    for (const run of this.#leases.keys()) this.renew(run);
    for (const change of proposed) change();
  }

  read(): Members {
    return { nodes: new Map(this.#nodes), slots: new Map(this.#slots), end: this.#last?.revision ?? 0 };
  }

  get usage(): EtcdUsage {
    const { quotaBytes, hasAlarm } = this;
    return { fileBytes: this.#usedBytes, usedBytes: this.#usedBytes, quotaBytes, hasAlarm };
  }

  compact(revision: number): void {
    for (const { value } of this.log.slice(this.compactedTo, revision)) this.#usedBytes -= value.length;
    this.compactedTo = Math.max(this.compactedTo, revision);
  }

  clearAlarm(): AlarmOutcome {
    this.hasAlarm = this.#usedBytes > this.quotaBytes;
    return this.hasAlarm ? "stillFull" : "cleared";
  }

  /** See `Membership.note`. */
  note(node: number, progress: Progress): void {
    this.#checkSpace();
    if (this.#nodes.get(node)?.run !== progress.run) return;
    this.progress.set(node, progress);
    this.log.push({ key: `${Prefix.position}${node}`, value: Buffer.alloc(0), revision: this.log.length + 1 });
  }

  get #last(): LogEntry | undefined {
    return this.log.findLast(isRecord);
  }

  #checkSpace(): void {
    this.hasAlarm ||= this.#usedBytes > this.quotaBytes;
    if (this.hasAlarm) throw new NoSpace();
  }

  /** Registers an incarnation, replacing the previous one. Returns the position of its first log record. */
  enter(node: number, run: string): number {
    this.#checkSpace();
    this.#nodes.set(node, { run, isReady: false });
    this.#leases.set(run, this.#timeline.now + leaseMilliseconds);
    return this.#fence(node);
  }

  /** Returns false if the lease has expired. */
  renew(run: string): boolean {
    if (this.#leases.has(run)) this.#leases.set(run, this.#timeline.now + leaseMilliseconds);
    return this.#leases.has(run);
  }

  /** True if the incarnation has not missed its latest lease renewal. */
  isRenewed(run: string): boolean {
    return (this.#leases.get(run) ?? 0) - this.#timeline.now > leaseMilliseconds * 0.7;
  }

  ready(node: number, run: string): void {
    this.#checkSpace();
    if (this.#nodes.get(node)?.run === run) this.#nodes.set(node, { run, isReady: true });
  }

  revoke(run: string): void {
    this.#leases.delete(run);
    for (const [node, entry] of this.#nodes) if (entry.run === run) this.#nodes.delete(node);
  }

  /** See `Membership.assign`. */
  assign(slots: readonly number[], node: number, seen: Members): number[] | null {
    this.#checkSpace();
    const run = seen.nodes.get(node)?.run;
    const owners = new Set(slots.flatMap((slot) => seen.slots.get(slot)?.node ?? []));
    const gone = [...owners].filter((owner) => !seen.nodes.has(owner));
    const hasChanged = slots.some((slot) => this.#slots.get(slot) !== seen.slots.get(slot));
    if (run === undefined || hasChanged || gone.some((owner) => this.#nodes.has(owner))) return null;
    for (const owner of gone) this.#fence(owner);
    return slots.map((slot) => {
      const round = (this.#slots.get(slot)?.round ?? -1) + 1;
      this.#slots.set(slot, { node, run, round });
      return round;
    });
  }

  /** Handles a request from `NodeLog`. The numbers are field numbers in etcd's rpc.proto. */
  answer(method: string, message: Buffer): Pieces | "compacted" {
    if (method === "Maintenance/Status") return [...numberField(4, 1), ...numberField(6, this.term)];
    if (method === "KV/Range") return this.#range(message);
    // Padding changes nothing.
    if (method === "KV/DeleteRange") return [];
    this.#checkSpace();
    const key = find(message, 1, 3).bytes.toString();
    const last = this.log.findLast((entry) => entry.key === key) as LogEntry;
    const succeeds = last.revision === find(message, 1, 6).value;
    if (succeeds) this.#put(key, find(message, 2, 2, 2).bytes);
    const header = field(1, [...numberField(3, this.log.length), ...numberField(4, this.term)]);
    return [...header, ...(succeeds ? numberField(2, 1) : field(3, field(1, field(2, entryBytes(last)))))];
  }

  /** With a minimum revision, returns the latest entry of each key. Otherwise returns only the latest record. */
  #range(message: Buffer): Pieces | "compacted" {
    let [at, from] = [this.log.length, 0];
    for (const fields = new FieldReader(message); fields.next();) {
      if (fields.field === 4 && fields.value > 0) at = fields.value;
      if (fields.field === 10) from = fields.value;
    }
    if (at < this.compactedTo) return "compacted";
    const records = this.log.slice(Math.max(0, from - 1), at).filter(isRecord);
    const latest = from === 0 ? records.slice(-1) : [...new Map(records.map((entry) => [entry.key, entry])).values()];
    const entries = latest.toSorted((one, other) => one.revision - other.revision);
    return [...field(1, numberField(3, this.log.length)), ...entries.flatMap((entry) => field(2, entryBytes(entry)))];
  }

  #fence(node: number): number {
    return this.#put(`${Prefix.log}${node}`, Buffer.from(fenceValue, "base64"));
  }

  #put(key: string, value: Buffer): number {
    this.log.push({ key, value, revision: this.log.length + 1 });
    this.#usedBytes += value.length;
    for (const notify of this.watchers) notify();
    return this.log.length;
  }

  #expire(): void {
    for (const [run, end] of this.#leases) if (this.#proposed === null && end <= this.#timeline.now) this.revoke(run);
    this.#timeline.after(250, () => this.#expire());
  }
}

/** One incarnation's client of a {@link SimulatedEtcd}. */
export class SimulatedEtcdClient extends EtcdClient {
  readonly #etcd: SimulatedEtcd;
  readonly #life: Life;
  readonly #reach: EtcdReach;

  constructor(etcd: SimulatedEtcd, life: Life, reach: EtcdReach) {
    super({ urls: [], clock: life, tls: null });
    this.#etcd = etcd;
    this.#life = life;
    this.#reach = reach;
  }

  /** Resolves with null on a timeout. The request may have been applied, or may still be. */
  ask<Answer>(question: () => Answer, timeoutMilliseconds = 1000): Promise<{ readonly answer: Answer } | null> {
    const { timeline } = this.#life;
    return new Promise((resolve) => {
      const deadline = this.#life.after(timeoutMilliseconds, () => resolve(null));
      const take = (): void => {
        let answer: Answer;
        try {
          answer = question();
        } catch (error) {
          // Callers retry a rejected write like a lost one.
          if (error instanceof NoSpace) return;
          throw error;
        }
        if (this.#loses()) return;
        this.#life.after(this.#delay(), () => {
          deadline.cancel();
          resolve({ answer });
        });
      };
      // The request arrives even if its sender has died in the meantime.
      if (!this.#loses()) timeline.after(this.#delay(), () => this.#etcd.propose(take));
    });
  }

  override async callMethod(
    method: string,
    message: Pieces,
    timeoutMilliseconds = 2000,
    isLost: AbortSignal | null = null,
  ): Promise<Buffer> {
    const request = Buffer.concat(message);
    const lost = new Promise<null>((resolve) => isLost?.addEventListener("abort", () => resolve(null)));
    const asked = await Promise.race([this.ask(() => this.#etcd.answer(method, request), timeoutMilliseconds), lost]);
    if (asked === null) throw new EtcdUnavailable("no etcd member is reachable");
    if (asked.answer === "compacted") throw new EtcdError(compactedCode, "compacted");
    return Buffer.concat(asked.answer);
  }

  /** Supports only the range request of `NodeLog.retainsAfter`. */
  override async call(_: string, { revision }: { readonly revision?: string }): Promise<unknown> {
    const asked = await this.ask(() => this.#etcd.compactedTo);
    if (asked === null) throw new EtcdUnavailable("no etcd member is reachable");
    if (Number(revision) < asked.answer) throw new EtcdError(compactedCode, "compacted");
    return {};
  }

  override skipMember(): void {}

  override stream(_: string, message: Pieces, { onAnswer, onEnd }: StreamEvents): Stream {
    const { log, watchers } = this.#etcd;
    const lane = new Lane(this.#life);
    let sent = find(Buffer.concat(message), 1, 3).value - 1;
    let isOpen = true;
    const send = (arrive: () => void): void => {
      lane.send(this.#life.timeline.delay(this.#reach.lagMilliseconds), () => isOpen && arrive());
    };
    const notify = (): void => {
      if (this.#life.isOver || this.#loses()) {
        watchers.delete(notify);
        // Otherwise the stream just goes silent, and the node has to detect that.
        if (this.#reach.state === "flaky") send(onEnd);
        return;
      }
      const events = log
        .slice(sent)
        .filter(isRecord)
        .flatMap((entry) => field(11, field(2, entryBytes(entry))));
      sent = log.length;
      // As on a real connection, the response has a buffer of its own.
      send(() => onAnswer(Buffer.from(new Uint8Array(Buffer.concat(events)).buffer)));
    };
    const { compactedTo } = this.#etcd;
    if (sent + 1 < compactedTo) {
      send(() => onAnswer(Buffer.concat(numberField(5, compactedTo))));
    } else {
      watchers.add(notify);
      notify();
    }
    const close = (): void => {
      isOpen = false;
      watchers.delete(notify);
    };
    return { member: 0, close, pause: () => {}, resume: () => {} };
  }

  #loses(): boolean {
    const { state } = this.#reach;
    return state === "cut" || (state === "flaky" && this.#life.timeline.oneIn(12));
  }

  #delay(): number {
    const { timeline } = this.#life;
    return timeline.delay(this.#reach.state === "flaky" && timeline.oneIn(12) ? 800 : 2);
  }
}

function isRecord({ key }: LogEntry): boolean {
  return key.startsWith(Prefix.log);
}

/** `KeyValue` */
function entryBytes({ key, revision, value }: LogEntry): Pieces {
  return [...field(1, key), ...numberField(3, revision), ...field(5, [value])];
}

/** Finds a nested field by its path of field numbers. */
function find(message: Buffer, number: number, ...inner: readonly number[]): FieldReader {
  const fields = new FieldReader(message);
  while (fields.field !== number) if (!fields.next()) throw new Error(`a message for etcd lacks the field ${number}`);
  const [next, ...rest] = inner;
  return next === undefined ? fields : find(fields.bytes, next, ...rest);
}
