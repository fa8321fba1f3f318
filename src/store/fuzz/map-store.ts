import { BodyCounts } from "../events/body-counts.ts";
import { type EventTarget, applyEvents } from "../events/apply-events.ts";
import { Redirects } from "../events/redirects.ts";

/** An in-memory storage engine, with keys and values as hexadecimal strings. */
export class MapStore implements EventTarget {
  readonly redirects: Redirects = new Redirects();
  readonly entries: Map<string, Buffer> = new Map();
  readonly ended: number[] = [];
  readonly #counts = new BodyCounts();
  lastForwarded = 0;

  put(key: Buffer, source: Buffer, from: number, to: number): void {
    this.entries.set(key.toString("hex"), Buffer.from(source.subarray(from, to)));
  }

  delete(key: Buffer): void {
    this.entries.delete(key.toString("hex"));
  }

  sessionEnded(session: number): void {
    this.ended.push(session);
  }

  bodyHeld(body: number, references: number): void {
    this.#counts.add(body, references);
  }

  bodyReleased(body: number): boolean {
    return this.#counts.release(body);
  }

  forwardedNumber(): number {
    return ++this.lastForwarded;
  }

  apply(bytes: Buffer): void {
    applyEvents(bytes, this);
  }

  /** Keys of one space. */
  keys(space: number): string[] {
    const prefix = Buffer.of(space).toString("hex");
    return [...this.entries.keys()].filter((key) => key.startsWith(prefix));
  }
}
