import { KeySpace, numberKey, spaceRange } from "../events/store-keys.ts";
import { type Database, readEntries } from "../engine/database.ts";
import type { StreamCursor } from "./destination.ts";
import { jsonValue, type KeyChanges, readJson } from "./stream-values.ts";

/** The positions of persistent sessions in streams. A cursor is deleted with its subscription, session or stream. */
export class StreamCursors {
  /** By session and filter. */
  readonly #cursors = new Map<number, Map<string, StreamCursor>>();

  /** @throws AkasaError `store_damaged` */
  async load(database: Database): Promise<void> {
    const entries = await readEntries(database, spaceRange(KeySpace.cursor));
    for (const [key, stored] of entries) this.#add(readJson(key, stored) as StreamCursor);
  }

  ofSession(session: number): StreamCursor[] {
    return [...(this.#cursors.get(session)?.values() ?? [])];
  }

  ofStream(id: number): StreamCursor[] {
    return [...this.#cursors.values()].flatMap((cursors) => [...cursors.values()].filter((each) => each.id === id));
  }

  set(cursor: StreamCursor, changes: KeyChanges): void {
    this.#add(cursor);
    changes.push([keyOf(cursor), jsonValue(cursor)]);
  }

  delete(cursor: Pick<StreamCursor, "session" | "filter">, changes: KeyChanges): void {
    const cursors = this.#cursors.get(cursor.session);
    if (cursors?.delete(cursor.filter) !== true) return;
    if (cursors.size === 0) this.#cursors.delete(cursor.session);
    changes.push([keyOf(cursor), null]);
  }

  #add(cursor: StreamCursor): void {
    const cursors = this.#cursors.get(cursor.session) ?? new Map<string, StreamCursor>();
    this.#cursors.set(cursor.session, cursors.set(cursor.filter, cursor));
  }
}

function keyOf({ session, filter }: Pick<StreamCursor, "session" | "filter">): Buffer {
  return Buffer.concat([numberKey(KeySpace.cursor, session), Buffer.from(filter)]);
}
