// The names that `akasa ca update` has added and removed in a cluster. Each node applies them to its own server
// certificates, which may have further names.

import { isDeepStrictEqual } from "node:util";
import { readShared, type SharedText, updateShared } from "../../foundation/base/mod.ts";

/** Changes to the names of a server certificate. */
export interface NameChanges {
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/** All changes so far, and the nodes whose certificates have them. */
export interface NameRecord {
  readonly changes: NameChanges;
  readonly appliedOn: readonly string[];
}

const initial: NameRecord = { changes: { added: [], removed: [] }, appliedOn: [] };

/** Returns the names after the changes. Names that stay keep their order. */
export function withNameChanges(names: readonly string[], { added, removed }: NameChanges): string[] {
  return [...new Set([...names.filter((name) => added.includes(name) || !removed.includes(name)), ...added])];
}

/** The cluster's record of the changes. All methods reject without a quorum. */
export class ClusterNames {
  readonly #shared: SharedText;

  constructor(sharedText: (id: string) => SharedText) {
    this.#shared = sharedText("server-names");
  }

  read(): Promise<NameRecord> {
    return readShared(this.#shared, initial);
  }

  /** Adds changes, which override earlier changes of the same names. */
  change(next: NameChanges): Promise<void> {
    return updateShared(this.#shared, initial, ({ changes }) => {
      const added = withNameChanges(changes.added, next);
      const removed = [...new Set([...changes.removed, ...next.removed])].filter((name) => !added.includes(name));
      return { changes: { added, removed }, appliedOn: [] };
    });
  }

  /** Records that a node has applied the changes, unless they are outdated. */
  confirm(node: string, applied: NameChanges): Promise<void> {
    return updateShared(this.#shared, initial, ({ changes, appliedOn }) => ({
      changes,
      appliedOn: isDeepStrictEqual(changes, applied) ? [...new Set([...appliedOn, node])] : appliedOn,
    }));
  }
}
