// Detects devices that share a client identifier and disconnect each other.
import { LRUCache } from "lru-cache";
import { hostOf, type Loop, type WheelEntry } from "../../foundation/base/mod.ts";
import type { Takeover } from "../../mqtt/connection/mod.ts";
import { clientFields } from "../../foundation/protocol/mod.ts";
import type { Statistics } from "../../mqtt/session/mod.ts";
import type { Operation } from "./operation.ts";
import { isSelected, type TenantArgs } from "./tenants.ts";

/** A client identifier that several devices use. */
export interface ClientConflict {
  readonly clientId: string;
  /** Absent if the client has no tenant. */
  readonly tenant?: string;
  /** The last address of each host, newest first. If all devices are on one host, its last two addresses. */
  readonly addresses: readonly string[];
  readonly userNames: readonly string[];
  readonly takeovers: number;
  /** Milliseconds since 1970. */
  readonly firstAt: number;
  readonly lastAt: number;
}

interface History {
  /** The last takeovers, oldest first. */
  readonly recent: readonly Takeover[];
  readonly takeovers: number;
  readonly firstAt: number;
  /** Monotonic milliseconds. */
  readonly expiresAt: number;
}

/** A history ends after this time without a takeover. Client libraries back off for up to two minutes. */
const quietMilliseconds = 300_000;
const recentMax = 6;
const suspectsMax = 4096;
const conflictsMax = 1000;
/** The longest time between a takeover and the acceptance of the connection that caused it. */
const handoffMilliseconds = 1000;

/**
 * Returns true if the takeovers cannot come from one device. A device that reconnects after a network failure also
 * takes over its own connection, possibly from a new address, but nothing responds on that connection anymore.
 */
function isConflict(recent: readonly Takeover[]): boolean {
  const alive = recent.filter(({ wasAlive }) => wasAlive);
  if (new Set(alive.map(({ address }) => hostOf(address))).size > 1) return true;
  // On one host, a device's own close can race with its next CONNECT, so require an uninterrupted series.
  const series = recent.slice(-3);
  const followsPrevious = ({ connectedAt }: Takeover, index: number): boolean =>
    connectedAt - (series[index - 1]?.takenOverAt ?? connectedAt) <= handoffMilliseconds;
  if (series.length === 3 && series.every((each, index) => each.wasAlive && followsPrevious(each, index))) return true;
  // Some devices reset a connection instead of closing it. They are recognized when two hosts keep alternating.
  const hosts = recent.map(({ address }) => hostOf(address));
  return hosts.length === recentMax && hosts[0] !== hosts[1] && hosts.every((host, index) => host === hosts[index % 2]);
}

/** The takeover histories of the client identifiers that are assigned to this shard; see {@link reportTakeovers}. */
export class ClientConflicts implements WheelEntry {
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  /** Both are ordered by expiry. They are separate, so that a fleet that reconnects does not evict conflicts. */
  readonly #suspects = new LRUCache<string, History>({ max: suspectsMax });
  readonly #conflicts = new LRUCache<string, History>({ max: conflictsMax });
  readonly #loop: Pick<Loop, "now" | "wheel">;
  readonly #statistics: Statistics;

  constructor(loop: Pick<Loop, "now" | "wheel">, statistics: Statistics) {
    this.#loop = loop;
    this.#statistics = statistics;
  }

  add(takeovers: readonly Takeover[]): void {
    this.#expire();
    const expiresAt = this.#loop.now() + quietMilliseconds;
    for (const takeover of takeovers) {
      const { clientId, takenOverAt } = takeover;
      const earlier = this.#conflicts.get(clientId) ?? this.#suspects.get(clientId);
      // A takeover is reported when its connection has closed, so reports can arrive out of order.
      const all = [...(earlier?.recent ?? []), takeover].toSorted((one, other) => one.takenOverAt - other.takenOverAt);
      const recent = all.slice(-recentMax);
      const firstAt = Math.min(earlier?.firstAt ?? Infinity, takenOverAt);
      const isConfirmed = this.#conflicts.delete(clientId) || isConflict(recent);
      this.#suspects.delete(clientId);
      const histories = isConfirmed ? this.#conflicts : this.#suspects;
      histories.set(clientId, { recent, takeovers: (earlier?.takeovers ?? 0) + 1, firstAt, expiresAt });
    }
    this.onWheel();
  }

  list({ tenant }: TenantArgs): readonly ClientConflict[] {
    return [...this.#conflicts]
      .toReversed()
      .filter(([key]) => isSelected(tenant, key))
      .map(([key, each]) => conflictOf(key, each));
  }

  forgetTenant(tenant: string): void {
    for (const histories of [this.#suspects, this.#conflicts]) {
      for (const key of Array.from(histories.keys())) if (isSelected(tenant, key)) histories.delete(key);
    }
    this.onWheel();
  }

  /** Removes expired histories, and updates the gauge. */
  onWheel(): void {
    this.#expire();
    this.#statistics.clientIdConflicts = this.#conflicts.size;
    const oldest = oldestIn(this.#conflicts);
    if (oldest !== undefined) this.#loop.wheel.schedule(this, oldest.expiresAt);
  }

  #expire(): void {
    const now = this.#loop.now();
    for (const histories of [this.#suspects, this.#conflicts]) {
      while ((oldestIn(histories)?.expiresAt ?? Infinity) <= now) histories.pop();
    }
  }
}

function oldestIn(histories: LRUCache<string, History>): History | undefined {
  const [key] = histories.rkeys();
  return key === undefined ? undefined : histories.peek(key);
}

function conflictOf(key: string, { recent, takeovers, firstAt }: History): ClientConflict {
  const all = recent.map(({ address }) => address).toReversed();
  const ofHosts = all.filter((address, index) => all.findIndex((each) => hostOf(each) === hostOf(address)) === index);
  return {
    ...clientFields(key),
    addresses: ofHosts.length > 1 ? ofHosts : all.slice(0, 2),
    userNames: [...new Set(recent.flatMap(({ userName }) => userName ?? []))],
    takeovers,
    firstAt,
    lastAt: recent.at(-1)?.takenOverAt ?? firstAt,
  };
}

/**
 * Sends each takeover to the shard that a hash of its client identifier selects. The connections of two devices land on
 * any shards, so no shard would otherwise see the whole series.
 */
export const reportTakeovers: Operation<readonly Takeover[], null, null> = {
  otherwise: null,
  run({ conflicts }, takeovers) {
    conflicts.add(takeovers);
    return null;
  },
  async spread(shards, takeovers) {
    const byShard = Map.groupBy(takeovers, ({ clientId }) => hashOf(clientId) % shards.count);
    await Promise.all([...byShard].map(([index, part]) => shards.at(index, part)));
    return null;
  },
};

function hashOf(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) >>> 0;
  return hash;
}

/** Merges the shards' conflicts, sorted by client identifier. */
export function joinConflicts(
  parts: readonly (readonly ClientConflict[])[],
  missing: number,
): { readonly items: readonly ClientConflict[]; readonly incomplete: boolean } {
  const items = parts.flat().toSorted((one, other) => (one.clientId < other.clientId ? -1 : 1));
  return { items, incomplete: missing > 0 };
}
