import type { ConnectionLimit } from "../connection-limit.ts";
import { Problem } from "../problem.ts";

/** Maximum concurrent streams per group, so that viewers cannot lock out an administrator. */
const streamsMax = 16;

/**
 * Limits the event streams of each group of accounts. Streams do not count towards the server's connection limit:
 * otherwise the viewers of a few tenants could together occupy every connection.
 */
export class StreamLimit {
  readonly #server: Pick<ConnectionLimit, "maxConnections">;
  readonly #counts = new Map<string, number>();

  constructor(server: Pick<ConnectionLimit, "maxConnections">) {
    this.#server = server;
  }

  /**
   * Counts a stream, and returns a function to call once when the stream has closed.
   * @throws Problem if the group has too many streams
   */
  acquire(group: string): () => void {
    if ((this.#counts.get(group) ?? 0) >= streamsMax) {
      throw new Problem("too-many-streams", `${streamsMax} event streams are open for this role; close one`);
    }
    this.#add(group, 1);
    return () => this.#add(group, -1);
  }

  #add(group: string, change: number): void {
    const count = (this.#counts.get(group) ?? 0) + change;
    if (count === 0) this.#counts.delete(group);
    else this.#counts.set(group, count);
    this.#server.maxConnections += change;
  }
}
