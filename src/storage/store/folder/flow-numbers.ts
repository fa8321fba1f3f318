// The sequence numbers of a flow's queue are the ids that the flow writes. Sinks use them as unique keys, so a message
// that reused an id would be discarded as a duplicate.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { type Random, systemClock, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { checkpointFile } from "../engine/checkpoint-database.ts";
import { type Database, type DatabaseReader, entriesOf, getValue, type KeyRange, pagesOf } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { eventHead, EventType, noShardIndex, numberBytes } from "../events/event-type.ts";
import { isFlowSession } from "../events/state-record.ts";
import { KeySpace, numberKey, spaceRange, TimeKey } from "../events/store-keys.ts";
import { readEvent } from "../events/stored-event.ts";
import { openIfIntact, sealValue } from "../events/value-checksum.ts";
import { lostConnection } from "../last-connection.ts";
import { contentOf, taggedValue } from "../streams/stream-values.ts";
import { readTimeMark } from "../writer/time-record.ts";
import { storeFolder } from "./data-folder.ts";
import type { JournalDatabase } from "../writer/journal-database.ts";

/** More messages per millisecond than a flow writes in the long run. */
const numbersPerMillisecond = 100;

/** Limits the effect of a wrong clock. */
const ageMillisecondsMax = 366 * 86_400_000;

/** No skip goes beyond this number, which leaves half a year at full speed. */
const numberMax = 2 ** 48 - 2 ** 40;

/** Offset and size of the parts of a presence event. */
const sentToAt = eventHead + numberBytes * 2;
const presenceBytes = sentToAt + numberBytes + 2;

/**
 * Picks the number after which a new sequence starts. It is random, because a table may already have ids of other flows
 * or other brokers, and it leaves room for a century at 71,000 messages per second.
 */
export function firstFlowNumber(random: Random): number {
  return random.below(3 * 2 ** 29) * 2 ** 15;
}

/**
 * Returns the number after which a restored sequence continues. It skips what the original may have used since, and a
 * random amount, because the same data may have been restored before.
 * @param savedAt wall clock milliseconds at which `last` was current; 0 if unknown
 */
export function withSkippedNumbers(last: number, savedAt: number): number {
  const age = savedAt === 0 ? 0 : Math.min(Math.max(0, systemClock.wallTime() - savedAt), ageMillisecondsMax);
  const skipped = 2 ** 34 + Math.floor(age) * numbersPerMillisecond + unpredictableRandom().below(2 ** 22) * 2 ** 15;
  return Math.max(last, Math.min(last + skipped, numberMax));
}

/**
 * Advances the sequences of all flows, in a store that is not in use.
 * @throws AkasaError `store_damaged`
 */
export async function skipFlowNumbers(database: Database): Promise<void> {
  const savedAt = (await readTimeMark(database))?.wall ?? 0;
  const batch = new EntryList();
  for await (const sessions of sessionsIn(database)) {
    for (const { session } of sessions.filter(({ clientId }) => isFlowSession(clientId))) {
      const key = numberKey(KeySpace.presence, session);
      const found = await getValue(database, key);
      const presence =
        found === null ? newPresence(session, firstFlowNumber(unpredictableRandom())) : openIfIntact(key, found);
      if (presence === null) continue;
      const sentTo = withSkippedNumbers(presence.readUIntBE(sentToAt, numberBytes), savedAt);
      presence.writeUIntBE(sentTo, sentToAt, numberBytes);
      batch.put(key, sealValue(key, presence));
    }
  }
  await database.write(batch, "now");
}

/** Yields the intact sessions in pages. */
export async function* sessionsIn(
  database: DatabaseReader,
  range: KeyRange = spaceRange(KeySpace.session),
): AsyncGenerator<{ readonly session: number; readonly clientId: string }[]> {
  for await (const page of pagesOf(database, range)) {
    const values = entriesOf(page).flatMap(([key, stored]) => openIfIntact(key, stored) ?? []);
    yield values.map((value) => readEvent(value, 0, value.length)).filter((event) => event.kind === "session");
  }
}

/** Like {@link skipFlowNumbers}, but only if the database file is new since the last call: a copy, or a repair. */
export async function skipFlowNumbersIfCopied({ path, database }: JournalDatabase): Promise<void> {
  const { birthtimeNs, ctimeNs, ino } = await stat(join(path, storeFolder, checkpointFile), { bigint: true });
  // Some file systems assign new inode numbers at each mount, and others have no creation time. Node.js then reports
  // zero or the time of the last change.
  const origin = Buffer.from(String(birthtimeNs > 0n && birthtimeNs !== ctimeNs ? birthtimeNs : ino));
  const stored = await getValue(database, TimeKey.origin);
  if (stored !== null && contentOf(TimeKey.origin, stored)?.equals(origin) === true) return;
  await skipFlowNumbers(database);
  const value = sealValue(TimeKey.origin, taggedValue(origin));
  await database.write(new EntryList().put(TimeKey.origin, value), "later");
}

/** Replaces a presence event that a repair has lost. */
export function newPresence(session: number, sentTo: number): Buffer {
  const event = Buffer.concat([Buffer.alloc(presenceBytes + 2), Buffer.from(lostConnection)]);
  event.writeUInt16BE(noShardIndex, presenceBytes);
  event[0] = EventType.presence;
  event.writeUInt32BE(event.length - eventHead, 1);
  event.writeUIntBE(session, eventHead, numberBytes);
  event.writeUIntBE(sentTo, sentToAt, numberBytes);
  return event;
}
