// The record of the renames that have begun and not ended. A standalone broker keeps the record in a file, so that its
// next start can complete the renames. A cluster keeps the record in etcd, so that any node can.
import { existsSync, readFileSync } from "node:fs";
import { readShared, replaceFile, rmSync, type SharedText, updateShared } from "../../../foundation/base/mod.ts";
import { pendingRenamesPathOf } from "../../../foundation/config/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { Problem } from "../problem.ts";

/** What a rename needs after it has deleted the old file. */
export interface Rename {
  readonly flow: string;
  readonly to: string;
  /** The flow's file when the rename began. */
  readonly text: string;
  /** True if an operator had paused the flow. */
  readonly wasPaused: boolean;
}

/** A recorded rename. */
export interface PendingRename extends Rename {
  /** The cluster node that takes the steps; empty for a standalone broker. */
  readonly node: string;
  /** A fencing token, which changes when the rename is taken over. */
  readonly claim: string;
}

/** The ID of a cluster's record. */
export const pendingRenamesId = "flow-renames";

/** The renames of a broker or a cluster. Each method throws if the record is unavailable or damaged. */
export class PendingRenames {
  readonly #shared: SharedText;
  readonly #isCluster: boolean;

  readonly #fail = (error: unknown): never => {
    if (error instanceof Problem || !this.#isCluster) throw error;
    throw new Problem("store-unavailable", `the record of flow renames is unavailable (${String(error)})`);
  };

  constructor({ clusterFiles }: Broker, directory: string) {
    this.#shared = clusterFiles?.sharedText(pendingRenamesId) ?? fileText(pendingRenamesPathOf(directory));
    this.#isCluster = Boolean(clusterFiles);
  }

  list(): Promise<readonly PendingRename[]> {
    return readShared<readonly PendingRename[]>(this.#shared, []).catch(this.#fail);
  }

  /** False once the rename has ended or has been taken over. */
  async has({ claim }: PendingRename): Promise<boolean> {
    return (await this.list()).some((each) => each.claim === claim);
  }

  /** @throws Problem if a pending rename uses one of the two names */
  add(rename: PendingRename): Promise<void> {
    const { flow, to, claim } = rename;
    return this.#update((pending) => {
      const others = pending.filter((each) => each.claim !== claim);
      if (others.flatMap((each) => [each.flow, each.to]).some((name) => name === flow || name === to))
        throw new Problem("flow-unchanged", `cannot rename ${flow}: another rename of ${flow} or ${to} is running`);
      return [...others, rename];
    });
  }

  /** Changes nothing if `before` has ended or has been taken over. */
  replace(before: PendingRename, after: PendingRename): Promise<void> {
    return this.#update((pending) => pending.map((each) => (each.claim === before.claim ? after : each)));
  }

  /** Changes nothing if the rename has been taken over. */
  remove({ claim }: PendingRename): Promise<void> {
    return this.#update((pending) => pending.filter((each) => each.claim !== claim));
  }

  #update(change: (pending: readonly PendingRename[]) => readonly PendingRename[]): Promise<void> {
    return updateShared(this.#shared, [], change).catch(this.#fail);
  }
}

/** The file exists only while it has a rename. */
function fileText(path: string): SharedText {
  const read = (): string | null => {
    if (!existsSync(path)) return null;
    try {
      return JSON.stringify(JSON.parse(readFileSync(path, "utf8")));
    } catch {
      throw new Problem("flow-unchanged", `${path} is unreadable or damaged; delete it, and check for paused flows`);
    }
  };
  return {
    read() {
      const text = read();
      return Promise.resolve({ text, version: text ?? "" });
    },
    replace(version, text) {
      if ((read() ?? "") !== version) return Promise.resolve(false);
      if (text === "[]") rmSync(path, { force: true });
      else replaceFile({ path, content: Buffer.from(text), expected: null });
      return Promise.resolve(true);
    },
  };
}
