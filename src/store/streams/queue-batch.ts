import { KeySpace } from "../events/store-keys.ts";
import type { Database } from "../engine/database.ts";
import type { StreamCommand } from "./stream-command.ts";
import {
  contentOf,
  type KeyChanges,
  offsetKey,
  placeholderValue,
  taggedValue,
  valueOverhead,
} from "./stream-values.ts";

/** A queue message or dead letter. */
interface StoredValue {
  /** Null if it is corrupt. */
  readonly content: Buffer | null;
  readonly size: number;
}

/**
 * The queue messages and dead letters that one commit touches. They are read before the commit, so that its commands
 * can be applied synchronously. Later commands see the changes of earlier commands.
 */
export class QueueBatch {
  readonly changes: KeyChanges = [];
  /** The disk space that is left for copies of stored values. */
  roomBytes: number = Infinity;
  /** By key in Latin-1. */
  readonly #values = new Map<string, StoredValue>();
  /** False if the commit has no command that needs its appended messages. */
  readonly #remembers: boolean;

  private constructor(remembers: boolean) {
    this.#remembers = remembers;
  }

  static async read(database: Database, commands: readonly StreamCommand[]): Promise<QueueBatch> {
    const keys = commands.flatMap(keysOf);
    const batch = new QueueBatch(keys.length > 0);
    const values = keys.length === 0 ? [] : await database.getMany(keys);
    for (const [index, key] of keys.entries()) {
      const stored = values[index] ?? null;
      if (stored === null) continue;
      const size = stored.length - valueOverhead;
      batch.#values.set(key.toString("latin1"), { content: contentOf(key, stored), size });
    }
    return batch;
  }

  has(key: Buffer): boolean {
    return this.#values.has(key.toString("latin1"));
  }

  /** Returns null if the value is corrupt, or if no command has named its key. */
  contentOf(key: Buffer): Buffer | null {
    return this.#values.get(key.toString("latin1"))?.content ?? null;
  }

  /** Reserves the space for a copy of a value. Returns false if there is too little. */
  reserveCopy(key: Buffer): boolean {
    const size = this.#values.get(key.toString("latin1"))?.size ?? 0;
    if (size > this.roomBytes) return false;
    this.roomBytes -= size;
    return true;
  }

  put(key: Buffer, content: Buffer): void {
    if (this.#remembers) this.#values.set(key.toString("latin1"), { content, size: content.length });
    this.changes.push([key, taggedValue(content)]);
  }

  /** Stands in for a corrupt value that is moved, so that this replica keeps the same keys and sizes as the others. */
  putCorrupt(key: Buffer, size: number): void {
    this.#values.set(key.toString("latin1"), { content: null, size });
    this.changes.push([key, placeholderValue(size)]);
  }

  /** Deletes a key. Returns its value, or null if it had none. */
  take(key: Buffer): StoredValue | null {
    const text = key.toString("latin1");
    const value = this.#values.get(text);
    if (value === undefined) return null;
    this.#values.delete(text);
    this.changes.push([key, null]);
    return value;
  }
}

function keysOf(command: StreamCommand): Buffer[] {
  switch (command.kind) {
    case "claim":
      return command.offsets.map((offset) => offsetKey(KeySpace.queueMessage, command.id, offset));
    case "settle": {
      const offsets = [...command.acknowledged, ...command.expired, ...command.released.map(({ offset }) => offset)];
      return offsets
        .concat(command.obsolete ?? [])
        .map((offset) => offsetKey(KeySpace.queueMessage, command.id, offset));
    }
    case "purge":
      return [KeySpace.queueMessage, KeySpace.deadLetter].flatMap((space) =>
        command.offsets.map((offset) => offsetKey(space, command.id, offset)),
      );
    case "attempted":
      return command.failure === null ? [] : [offsetKey(KeySpace.queueMessage, command.id, command.offset)];
    case "retry":
    case "discard":
    case "complete":
      return command.offsets.map((offset) => offsetKey(KeySpace.deadLetter, command.id, offset));
    default:
      return [];
  }
}
