import { assert } from "../../foundation/base/mod.ts";
import type {
  Destination,
  DestinationStatus,
  GroupIdentity,
  QueueDefinition,
  StreamChanges,
} from "../../storage/store/mod.ts";
import type { StreamAccess } from "./stream-access.ts";

/** A destination as this shard knows it. */
export interface KnownDestination {
  destination: Destination;
  status: DestinationStatus;
}

/** The window of a consumer group, which is stored as a queue. */
export interface KnownGroup extends KnownDestination {
  readonly identity: GroupIdentity;
}

/** Returns the settings of a queue, or of the window of a consumer group. */
export function queueSettingsOf({ destination: { definition } }: KnownDestination): QueueDefinition {
  assert(definition.kind === "queue", "the destination is a queue");
  return definition;
}

/** Notifications from {@link Destinations}. */
export interface DestinationListener {
  /** Destinations were created, updated or deleted. */
  readonly defined: () => void;
  readonly changed: (known: KnownDestination, before: DestinationStatus) => void;
}

/** Returns the key that identifies a destination by its kind and qualified name. */
function keyOf(kind: string, name: string): string {
  return `${kind} ${name}`;
}

/** A shard's copy of the definitions and counters of all streams and queues. It follows the store's commits. */
export class Destinations {
  /** By identifier. */
  readonly all: Map<number, KnownDestination> = new Map();
  /** By identifier. They are not in {@link all}. */
  readonly groups: Map<number, KnownGroup> = new Map();
  readonly #byName = new Map<string, KnownDestination>();
  readonly #access: StreamAccess;
  readonly #listener: DestinationListener;
  #groupsByStream = new Map<number, KnownGroup[]>();
  /** The current definitions as JSON. */
  #described = "[]";
  #version = -1;

  constructor(access: StreamAccess, listener: DestinationListener) {
    this.#access = access;
    this.#listener = listener;
  }

  /** @param name qualified if the destination belongs to a tenant */
  find(kind: "stream" | "queue", name: string): KnownDestination | null {
    return this.#byName.get(keyOf(kind, name)) ?? null;
  }

  /** Returns a stream, a queue or the window of a consumer group. */
  get(id: number): KnownDestination | undefined {
    return this.all.get(id) ?? this.groups.get(id);
  }

  groupsOf(stream: number): readonly KnownGroup[] {
    return this.#groupsByStream.get(stream) ?? [];
  }

  findGroup({ stream, name, filter }: GroupIdentity): KnownGroup | null {
    return this.groupsOf(stream).find(({ identity }) => identity.name === name && identity.filter === filter) ?? null;
  }

  /** Loads the state that includes this shard's commits, or with `all` the commits of all nodes. */
  async refresh(consistency: "own" | "all"): Promise<void> {
    this.#apply(await this.#access.read({ kind: "watch", after: -1, noticesAfter: this.#version, consistency }));
  }

  /** Follows all further changes, until the shard stops. */
  follow(): void {
    this.#access
      .read({ kind: "watch", after: this.#version, noticesAfter: this.#version })
      .then((changes) => {
        if (this.#access.isStopped) return;
        this.#apply(changes);
        this.follow();
      })
      .catch((error: unknown) => this.#access.retryLater(error, () => this.follow()));
  }

  #apply({ version, destinations, statuses }: StreamChanges): void {
    if (version <= this.#version) return;
    this.#version = version;
    const isRedefined = destinations !== null && this.#define(destinations, statuses);
    const changed = statuses.flatMap((status) => {
      const known = this.get(status.id);
      if (known === undefined) return [];
      const before = known.status;
      known.status = status;
      return [{ known, before }];
    });
    if (isRedefined) this.#listener.defined();
    for (const { known, before } of changed) this.#listener.changed(known, before);
  }

  /** Returns false if no definition has changed. */
  #define(destinations: readonly Destination[], statuses: readonly DestinationStatus[]): boolean {
    const before = new Map([...this.all, ...this.groups]);
    const described = this.#described;
    this.#described = JSON.stringify(destinations);
    this.groups.clear();
    this.all.clear();
    this.#byName.clear();
    for (const destination of destinations) {
      const { id, definition } = destination;
      const status = statuses.find((each) => each.id === id) ?? { id, next: 0, queue: null };
      const known = Object.assign(before.get(id) ?? { status }, { destination });
      if (definition.kind === "queue" && definition.group !== undefined) {
        this.groups.set(id, Object.assign(known, { identity: definition.group }));
        continue;
      }
      this.all.set(id, known);
      this.#byName.set(keyOf(definition.kind, definition.name), known);
    }
    this.#groupsByStream = Map.groupBy(this.groups.values(), ({ identity }) => identity.stream);
    return described !== this.#described;
  }
}
