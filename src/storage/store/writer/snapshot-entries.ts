// Checks of the entries that one replica copies from another.
import { isMessageSpace } from "../engine/runs.ts";
import { KeySpace, spaceName } from "../events/store-keys.ts";
import { corruptValue, isCorrupt } from "../events/value-checksum.ts";
import type { StoreEntries } from "./store-writer.ts";

/** A snapshot has a value with a wrong checksum. */
export class CorruptSnapshot extends Error {
  override readonly name = "CorruptSnapshot";
}

/**
 * Verifies the checksums of a snapshot's page.
 * @param corruptMessages `replace` records a corrupt message as lost, for a message that no replica has any more
 * @throws CorruptSnapshot
 */
export function verifiedEntries(page: StoreEntries, corruptMessages: "reject" | "replace"): StoreEntries {
  return page.map((entry) => {
    const [key, value] = entry;
    if (!isCorrupt(key, value)) return entry;
    const space = key[0] ?? 0;
    if (corruptMessages === "replace" && isMessageSpace(space)) return [key, corruptValue(Math.max(1, value.length))];
    throw new CorruptSnapshot(`checksum mismatch in ${spaceName(space)} entries`);
  });
}

/** Returns true for the page with the log position, without which a snapshot is incomplete. */
export function endsSnapshot(page: StoreEntries): boolean {
  return page.some(([key]) => key[0] === KeySpace.position);
}
