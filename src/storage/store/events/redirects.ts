import { forwardedLayout, ForwardedContentKind } from "./event-type.ts";
import { forwardedContent } from "./stored-event.ts";

/** While a redirect exists, the slot `target` gets a copy of every message that the slot `source` forwards. */
interface Redirect {
  /** Number of the inbox entry that defines the redirect. */
  readonly number: number;
  readonly source: number;
  readonly target: number;
}

/**
 * The redirects that are in effect at the current position in the log. A slot starts a redirect with an entry in its
 * own inbox, and ends it by deleting that entry. See docs/internals/session-handoff.md.
 */
export class Redirects {
  /** Replaced instead of modified, so that the retry of a failed batch can start from the earlier value. */
  all: readonly Redirect[] = [];

  /** Starts a redirect if the forwarded event from `at` to `end` defines one. */
  added(number: number, bytes: Buffer, at: number, end: number): void {
    const contentAt = forwardedContent(bytes, at, end);
    if (bytes[contentAt] !== ForwardedContentKind.redirect) return;
    const target = bytes.readUInt16BE(at + forwardedLayout.from);
    this.all = [...this.all, { number, source: bytes.readUInt16LE(contentAt + 3), target }];
  }

  /** Ends the redirect that the deleted inbox entry defined, if any. */
  deleted(number: number): void {
    if (this.all.some((each) => each.number === number)) this.all = this.all.filter((each) => each.number !== number);
  }

  /** Returns the slots that get a copy of the forwarded event from `at` to `end`, in addition to its receivers. */
  targetsOf(bytes: Buffer, at: number, end: number): Set<number> {
    const targets = new Set<number>();
    const contentAt = forwardedContent(bytes, at, end);
    if (bytes[contentAt] !== ForwardedContentKind.message) return targets;
    const from = bytes.readUInt16BE(at + forwardedLayout.from);
    // In slot order, so that all replicas number the copies alike.
    const ordered = this.all.filter(({ source }) => source === from).toSorted((a, b) => a.target - b.target);
    for (const { target } of ordered) targets.add(target);
    for (let next = at + forwardedLayout.shardIndexes; next < contentAt; next += 2) {
      targets.delete(bytes.readUInt16BE(next));
    }
    return targets;
  }
}
