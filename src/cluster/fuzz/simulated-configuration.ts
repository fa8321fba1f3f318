// An etcd key space and a disk in memory, on which the real replicated configuration runs in tests and simulations.
import { type Clock, finishNow, type Random, silentLogger } from "../../base/mod.ts";
import type { DocumentFile, LineFormat } from "../configuration/document.ts";
import type { DocumentDisk } from "../configuration/document-disk.ts";
import {
  ReplicatedConfiguration,
  type ReplicatedConfigurationOptions,
} from "../configuration/replicated-configuration.ts";
import { decoded, encoded } from "../etcd/etcd-keys.ts";

interface Range {
  readonly key: string;
  readonly range_end?: string;
  readonly min_mod_revision?: string;
  readonly limit?: string;
}

interface Transaction {
  readonly compare?: readonly { readonly key: string; readonly mod_revision: string }[];
  readonly success: readonly {
    readonly request_put?: { readonly key: string; readonly value: string };
    readonly request_delete_range?: Range;
  }[];
}

/** The range and transaction requests of etcd's JSON gateway, as far as the replicated configuration uses them. */
export class KeySpace {
  readonly entries: Map<string, { readonly value: string; readonly mod_revision: string }> = new Map();
  #revision = 1;

  handle(path: string, body: object): object {
    const result = path.endsWith("/range") ? this.#range(body as Range) : this.#transact(body as Transaction);
    return { ...result, header: { revision: `${this.#revision}` } };
  }

  #keysIn({ key, range_end: end }: Range): string[] {
    const [from, to] = [decoded(key).toString(), decoded(end).toString()];
    return [...this.entries.keys()].filter((each) => each >= from && each < to).toSorted();
  }

  #range(range: Range): object {
    const kvs = this.#keysIn(range)
      .map((key) => ({ key: encoded(key), ...this.entries.get(key) }))
      .filter(({ mod_revision }) => Number(mod_revision) >= Number(range.min_mod_revision ?? 0));
    return { kvs: kvs.slice(0, Number(range.limit ?? Infinity)) };
  }

  #transact({ compare = [], success }: Transaction): object {
    const revisionOf = (key: string): string => this.entries.get(decoded(key).toString())?.mod_revision ?? "0";
    if (compare.some(({ key, mod_revision }) => revisionOf(key) !== mod_revision)) return {};
    const mod_revision = `${++this.#revision}`;
    for (const { request_put: put, request_delete_range: range } of success) {
      if (put !== undefined) this.entries.set(decoded(put.key).toString(), { value: put.value, mod_revision });
      if (range !== undefined) for (const key of this.#keysIn(range)) this.entries.delete(key);
    }
    return { succeeded: true };
  }
}

/** Lines of the form `NAME:VALUE`. */
export const simpleLines: LineFormat = { nameOf: (line) => /^(\w+):/.exec(line)?.[1] ?? null, isAdditive: false };

/** A document that is replicated line by line. */
export const usersFile: DocumentFile = { id: "users", path: "users", lines: simpleLines };

/** A document that is replicated as a whole. */
export const accessFile: DocumentFile = { id: "access", path: "access" };

/** The files of one machine. They survive restarts of its node. */
export class MemoryDisk implements DocumentDisk {
  /** Contents by path. */
  readonly files: Map<string, string>;
  isReadOnly = false;

  constructor(files: Readonly<Record<string, string>>) {
    this.files = new Map(Object.entries(files));
  }

  async signature({ path }: DocumentFile): Promise<string> {
    return `=${this.files.get(path)}`;
  }

  async read({ path }: DocumentFile): Promise<Buffer | null> {
    const text = this.files.get(path);
    return text === undefined ? null : Buffer.from(text);
  }

  async replace({ path }: DocumentFile, content: Buffer): Promise<void> {
    this.#write(path, content.toString());
  }

  async remove({ path }: DocumentFile): Promise<void> {
    this.files.delete(path);
  }

  async keep({ path }: DocumentFile, content: Buffer): Promise<string> {
    this.#write(`${path}.kept`, content.toString());
    return `${path}.kept`;
  }

  async readState({ path }: DocumentFile): Promise<string | null> {
    return this.files.get(`${path}.state`) ?? null;
  }

  async writeState({ path }: DocumentFile, state: string): Promise<void> {
    this.#write(`${path}.state`, state);
  }

  #write(path: string, text: string): void {
    if (this.isReadOnly) throw Object.assign(new Error("read-only"), { code: "EROFS", syscall: "open" });
    this.files.set(path, text);
  }
}

/** The parts that differ between simulated nodes. */
export type SimulatedParts = Pick<ReplicatedConfigurationOptions, "node" | "client" | "disk" | "members"> & {
  readonly clock: Clock;
  readonly random: Random;
  /** Default: 2 GiB. */
  readonly quotaBytes?: number;
};

/** A replicated configuration with {@link usersFile} and {@link accessFile}. */
export function simulatedConfiguration({ quotaBytes = 2 ** 31, ...parts }: SimulatedParts): ReplicatedConfiguration {
  return new ReplicatedConfiguration({
    ...parts,
    catalog: { list: () => [usersFile, accessFile], creatable: () => null, isManaged: () => true },
    usage: async () => ({ fileBytes: 0, usedBytes: 0, quotaBytes, hasAlarm: false }),
    finish: async (steps) => finishNow(steps),
    reload: async () => {},
    logger: silentLogger,
  });
}
