// A rule hides messages of a stream from its commit on. Each node deletes the rule when it has rewritten its blocks.
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import { type Database, readEntries } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import { recordMatches, type StreamRecord } from "./stream-block.ts";
import { jsonValue, type KeyChanges, offsetKey, rangeOf, readJson } from "./stream-values.ts";

/** Applies to the messages before an offset: a purge, or a limit per topic that has been raised since. */
export type Erasure = { readonly before: number } & (
  | { readonly kind: "purge"; readonly filter: TopicFilter | null }
  | { readonly kind: "limit"; readonly messagesPerTopicMax: number }
);

/** A stored erasure. Numbers begin at 1. */
export type ErasureRule = Erasure & { readonly number: number };

/** The rules of one stream that this node has not applied to its files. */
export class ErasureRules {
  /** Oldest first, including uncommitted rules. Each change replaces the list. */
  all: readonly ErasureRule[] = [];
  readonly #id: number;
  readonly #unwritten: ErasureRule[] = [];

  constructor(id: number) {
    this.#id = id;
  }

  /** @throws AkasaError `store_damaged`, also if the stream has had `rules` and a rule may be lost */
  async load(database: Database, { rules }: { readonly rules: number }): Promise<void> {
    const range = { ...rangeOf(KeySpace.delivery, this.#id), gte: this.#keyOf(1) };
    const entries = await readEntries(database, { ...range, needsAllRows: rules > 0 });
    this.all = entries.map(([key, stored]) => readJson(key, stored) as ErasureRule);
  }

  add(rule: ErasureRule): void {
    this.all = [...this.all, rule];
    this.#unwritten.push(rule);
  }

  flush(changes: KeyChanges): void {
    for (const rule of this.#unwritten.splice(0)) changes.push([this.#keyOf(rule.number), jsonValue(rule)]);
  }

  async delete(database: Database, rules: readonly ErasureRule[]): Promise<void> {
    const batch = new EntryList();
    for (const { number } of rules) batch.delete(this.#keyOf(number));
    await database.write(batch, "later");
    this.all = this.all.filter((rule) => !rules.includes(rule));
  }

  #keyOf(number: number): Buffer {
    return offsetKey(KeySpace.delivery, this.#id, number + 1);
  }
}

/** Returns a test that is true for the records that these rules have purged. */
export function purgeTest(rules: readonly ErasureRule[]): (record: StreamRecord) => boolean {
  const purges = rules
    .filter((rule) => rule.kind === "purge")
    .map(({ before, filter }) => ({ before, filter: filter === null ? null : Buffer.from(filter) }));
  return (record) =>
    purges.some(({ before, filter }) => record.offset < before && (filter === null || recordMatches(record, filter)));
}
