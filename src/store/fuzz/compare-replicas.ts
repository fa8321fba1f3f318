import { ForwardedContentKind } from "../events/event-type.ts";
import { forwardedContent } from "../events/stored-event.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { Entries } from "./simulated-disk.ts";

/**
 * Length of a position value up to the end of the log ID. Idle replicas advance their positions independently, and a
 * node may learn the largest allocated numbers before their events.
 */
const logIdEnd = 13;

/** End of the largest allocated numbers in a position value. */
const givenEnd = 31;

/** Size of a value's trailing checksum. */
const sealBytes = 4;

/** Length of a key up to the end of the stream's identifier. */
const streamIdEnd = 5;

/** Returns the differences between the replicas. Streams may differ until each replica has applied retention. */
export function differencesOf(stored: readonly Entries[]): string[] {
  const replicas = stored.map(withJoinedPieces);
  const keys = new Set(replicas.flatMap((entries) => [...entries.keys()]));
  return [...keys].flatMap((key) => {
    const values = replicas.map((entries) => commonPart(key, entries.get(key)));
    if (new Set(values).size === 1) return [];
    return [`the replicas differ at ${Buffer.from(key, "latin1").toString("hex")}: ${values.join(" ")}`];
  });
}

/** Joins the pieces of each stream's open block, because their boundaries are the replica's own batches. */
function withJoinedPieces(entries: Entries): Entries {
  const joined = new Map(entries);
  for (const key of [...entries.keys()].filter((each) => each.charCodeAt(0) === KeySpace.piece).toSorted()) {
    const stream = key.slice(0, streamIdEnd);
    const records = (entries.get(key) as Buffer).subarray(1, -sealBytes);
    joined.set(stream, Buffer.concat([joined.get(stream) ?? Buffer.alloc(0), records]));
    joined.delete(key);
  }
  return joined;
}

function commonPart(key: string, value: Buffer | undefined): string {
  if (value === undefined) return "nothing";
  const space = key.charCodeAt(0);
  // Each node has a clock of its own.
  if (space === KeySpace.time) return "";
  if (space !== KeySpace.position) return value.toString("hex");
  return value.toString("hex", 0, logIdEnd) + value.toString("hex", givenEnd, value.length - sealBytes);
}

/** How many sessions a replica has. */
export function sessionsIn(entries: Entries): number {
  return [...entries.keys()].filter((key) => key.charCodeAt(0) === KeySpace.session).length;
}

/** Returns the inbox entries of handoffs and redirects. None may remain once all handoffs have ended. */
export function movesIn(entries: Entries): string[] {
  return [...entries].flatMap(([key, value]) => {
    if (key.charCodeAt(0) !== KeySpace.forwarded) return [];
    const kind = value[forwardedContent(value, 0, value.length)] as number;
    return kind >= ForwardedContentKind.redirect ? [`an inbox still has a handoff entry of kind ${kind}`] : [];
  });
}
