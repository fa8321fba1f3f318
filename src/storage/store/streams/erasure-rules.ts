// A rule hides messages of a stream from its commit on. Each node deletes the rule when it has rewritten its blocks.
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import { recordMatches, type StreamRecord } from "./stream-block.ts";

/** Applies to the messages before an offset: a purge, or a limit per topic that has been raised since. */
export type Erasure = { readonly before: number } & (
  | { readonly kind: "purge"; readonly filter: TopicFilter | null }
  | { readonly kind: "limit"; readonly messagesPerTopicMax: number }
);

/** A stored erasure. Numbers begin at 1. */
export type ErasureRule = Erasure & { readonly number: number };

/** Returns a test that is true for the records that these rules have purged. */
export function purgeTest(rules: readonly ErasureRule[]): (record: StreamRecord) => boolean {
  const purges = rules
    .filter((rule) => rule.kind === "purge")
    .map(({ before, filter }) => ({ before, filter: filter === null ? null : Buffer.from(filter) }));
  return (record) =>
    purges.some(({ before, filter }) => record.offset < before && (filter === null || recordMatches(record, filter)));
}
