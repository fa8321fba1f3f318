import { KeySpace } from "../events/store-keys.ts";
import type { Database } from "../engine/database.ts";
import type { StreamCommand } from "./stream-command.ts";
import {
  contentOf,
  type KeyChanges,
  offsetKey,
  offsetOf,
  placeholderValue,
  taggedValue,
  valueOverhead,
} from "./stream-values.ts";

type ValueSpace = typeof KeySpace.queueMessage | typeof KeySpace.deadLetter;

/** A queue message or dead letter. */
interface StoredValue {
  readonly key: Buffer;
  /** Null if it is corrupt. */
  readonly content: Buffer | null;
  readonly size: number;
}

/** A value from the database. It is verified on first use, because most commands need only its size. */
class ReadValue implements StoredValue {
  readonly key: Buffer;
  readonly size: number;
  #unverified: Buffer | null;
  #content: Buffer | null = null;

  constructor(key: Buffer, stored: Buffer) {
    this.key = key;
    this.size = stored.length - valueOverhead;
    this.#unverified = stored;
  }

  get content(): Buffer | null {
    if (this.#unverified !== null) this.#content = contentOf(this.key, this.#unverified);
    this.#unverified = null;
    return this.#content;
  }
}

/**
 * The queue messages and dead letters that one commit touches. They are read before the commit, so that its commands
 * can be applied synchronously. Later commands see the changes of earlier commands.
 */
export class QueueBatch {
  readonly changes: KeyChanges = [];
  /** The disk space that is left for copies of stored values. */
  roomBytes: number = Infinity;
  /** By key space and queue, and then by offset. */
  readonly #values = new Map<number, Map<number, StoredValue>>();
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
      if (stored !== null) batch.#remember(new ReadValue(key, stored));
    }
    return batch;
  }

  /** Returns null if the value does not exist, or if no command has named it. */
  get(space: ValueSpace, id: number, offset: number): StoredValue | null {
    return this.#valuesOf(space, id).get(offset) ?? null;
  }

  /** Reserves the space for a copy of a message. Returns false if there is too little. */
  reserveCopy(id: number, offset: number): boolean {
    const size = this.get(KeySpace.queueMessage, id, offset)?.size ?? 0;
    if (size > this.roomBytes) return false;
    this.roomBytes -= size;
    return true;
  }

  put(key: Buffer, content: Buffer): void {
    if (this.#remembers) this.#remember({ key, content, size: content.length });
    this.changes.push([key, taggedValue(content)]);
  }

  /** Stands in for a corrupt value that is moved, so that this replica keeps the same keys and sizes as the others. */
  putCorrupt(key: Buffer, size: number): void {
    this.#remember({ key, content: null, size });
    this.changes.push([key, placeholderValue(size)]);
  }

  /** Deletes a value and returns it; null if there was none. */
  take(space: ValueSpace, id: number, offset: number): StoredValue | null {
    const value = this.get(space, id, offset);
    if (value === null) return null;
    this.#valuesOf(space, id).delete(offset);
    this.changes.push([value.key, null]);
    return value;
  }

  #remember(value: StoredValue): void {
    const { key } = value;
    this.#valuesOf(key[0] as ValueSpace, key.readUInt32BE(1)).set(offsetOf(key), value);
  }

  #valuesOf(space: ValueSpace, id: number): Map<number, StoredValue> {
    const group = id * 256 + space;
    let values = this.#values.get(group);
    if (values === undefined) this.#values.set(group, (values = new Map()));
    return values;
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
