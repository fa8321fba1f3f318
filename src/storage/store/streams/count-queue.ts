import { type DatabaseReader, entriesOf, pagesOf } from "../engine/database.ts";
import { KeySpace } from "../events/store-keys.ts";
import { hasValidChecksum } from "../events/value-checksum.ts";
import { deadLetterHead, type QueueSizes } from "./stored-queue.ts";
import { hasOffset, offsetOf, rangeOf, valueOverhead } from "./stream-values.ts";

/** What the store has of a queue. A corrupt message counts as long as it has its key. */
export interface QueueCount extends QueueSizes {
  /** The offset after the last message or dead letter. */
  next: number;
  /** The messages and dead letters whose content is lost. */
  corrupt: number;
  /** The offsets of `claimed` that have no message. */
  readonly lostClaims: ReadonlySet<number>;
}

/** Reads all messages and dead letters of a queue, one page at a time. */
export async function countQueue(reader: DatabaseReader, id: number, claimed: readonly number[]): Promise<QueueCount> {
  const lostClaims = new Set(claimed);
  const count = { messages: 0, bytes: 0, deadLetters: 0, deadLetterBytes: 0, next: 0, corrupt: 0, lostClaims };
  for (const space of [KeySpace.queueMessage, KeySpace.deadLetter]) {
    for await (const page of pagesOf(reader, rangeOf(space, id))) {
      for (const [key, stored] of entriesOf(page).filter(hasOffset)) {
        count.next = Math.max(count.next, offsetOf(key) + 1);
        if (!hasValidChecksum(key, stored)) count.corrupt++;
        if (space === KeySpace.queueMessage) {
          lostClaims.delete(offsetOf(key));
          count.messages++;
          count.bytes += stored.length - valueOverhead;
        } else {
          count.deadLetters++;
          count.deadLetterBytes += stored.length - valueOverhead - deadLetterHead;
        }
      }
    }
  }
  return count;
}
