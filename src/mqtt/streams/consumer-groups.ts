import { destinationNameProblem } from "../../foundation/config/mod.ts";
import type { Address } from "../../foundation/protocol/mod.ts";
import type { GroupIdentity } from "../../storage/store/mod.ts";
import { splitMarker } from "./address.ts";
import type { KnownGroup } from "./destinations.ts";
import { GroupWindow, type WindowDependencies } from "./group-window.ts";

const filterBytesMax = 1024;

/** The outcome of creating or resetting a consumer group. */
export type GroupResult =
  | { readonly ok: true }
  | { readonly ok: false; readonly cause: "limit" | "unavailable"; readonly error: string };

/** Returns why a shared subscription to an existing stream or queue is not a valid consumer group, or null. */
export function groupProblem(name: string, { kind, position, filter }: Omit<Address, "name">): string | null {
  if (kind === "queue") return "queues cannot be shared subscriptions; use $queue/NAME for a pool of workers";
  const ofName = destinationNameProblem(name);
  if (ofName !== null) return `invalid consumer group: ${ofName}`;
  if (Buffer.byteLength(filter ?? "") > filterBytesMax)
    return `the filter of a consumer group can have at most ${filterBytesMax} bytes`;
  const isForReaders = position === "last-per-topic" || splitMarker(position).hasMarker;
  return isForReaders ? "a consumer group supports neither last-per-topic nor a marker" : null;
}

/** Creates consumer groups, and has this shard's part in their windows. */
export class ConsumerGroups {
  readonly #dependencies: WindowDependencies;
  readonly #windows = new WeakMap<KnownGroup, GroupWindow>();

  constructor(dependencies: WindowDependencies) {
    this.#dependencies = dependencies;
  }

  windowOf(group: KnownGroup): GroupWindow {
    const window = this.#windows.get(group) ?? new GroupWindow(group, this.#dependencies);
    this.#windows.set(group, window);
    return window;
  }

  /** Call with each new status of a stream or window. */
  changed(id: number): void {
    const { destinations } = this.#dependencies;
    const own = destinations.groups.get(id);
    for (const group of own === undefined ? destinations.groupsOf(id) : [own]) this.windowOf(group).changed();
  }

  /** Resolves when the group is durable. Only a reset changes an existing group. Rejects if the store is unreadable. */
  async define(group: GroupIdentity, offset: number, action: "create" | "reset"): Promise<GroupResult> {
    const { access, destinations } = this.#dependencies;
    if (access.isCutOff || !(await access.commit({ kind: "group", group, offset, isReset: action === "reset" }))) {
      return { ok: false, cause: "unavailable", error: "the store is failing, or the cluster has no quorum" };
    }
    await destinations.refresh("own");
    if (destinations.findGroup(group) !== null) return { ok: true };
    return { ok: false, cause: "limit", error: "the stream, its tenant or the broker has too many consumer groups" };
  }
}
