// Records which batch the flow thread is working on, in places that outlast the thread and the process.
import { writeSync } from "node:fs";
import { crc32 } from "node:zlib";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchMessage } from "../batch.ts";

/** Identifies a batch by its arrival times, because message numbers are stable only in a store. */
export interface BatchMark {
  readonly flow: string;
  /** The earliest and the latest arrival, in milliseconds since 1970. */
  readonly arrivals: readonly [first: number, last: number];
  /** Null if the batch has several messages. */
  readonly checksum: number | null;
}

/** Marks a batch as being worked on, until the returned function is called. */
export type BeginWork = () => () => void;

/** Size of a mark, which is JSON padded with spaces. */
export const markBytes = 256;

/** Where the flow thread writes its marks. */
export interface MarkTargets {
  readonly memory: SharedArrayBuffer;
  /** A file that begins with the mark; null without a data directory. */
  readonly descriptor: number | null;
}

export function checksumOf({ topic, payload }: Publication): number {
  return crc32(payload, crc32(topic.name));
}

/** Returns null if no batch is marked. */
export function readMark(bytes: Buffer): BatchMark | null {
  try {
    const mark = JSON.parse(bytes.toString("utf8", 0, markBytes)) as BatchMark;
    return Array.isArray(mark.arrivals) ? mark : null;
  } catch {
    // The mark is blank or incomplete.
    return null;
  }
}

/** The flow thread's side. If modules of several flows are awaiting, the batch that began last is marked. */
export class BatchMarker {
  readonly #bytes: Buffer;
  readonly #descriptor: number | null;
  readonly #running: string[] = [];

  constructor({ memory, descriptor }: MarkTargets) {
    this.#bytes = Buffer.from(memory);
    this.#descriptor = descriptor;
  }

  workOn(flow: string, batch: readonly BatchMessage[]): BeginWork {
    const arrivals: [number, number] = [Infinity, -Infinity];
    for (const { publication } of batch) {
      arrivals[0] = Math.min(arrivals[0], publication.receivedAt);
      arrivals[1] = Math.max(arrivals[1], publication.receivedAt);
    }
    const [first, second] = batch;
    const checksum = first !== undefined && second === undefined ? checksumOf(first.publication) : null;
    const text = JSON.stringify({ flow, arrivals, checksum } satisfies BatchMark);
    return () => {
      this.#running.push(text);
      this.#write();
      return () => {
        this.#running.splice(this.#running.lastIndexOf(text), 1);
        this.#write();
      };
    };
  }

  #write(): void {
    this.#bytes.fill(" ").write(this.#running.at(-1) ?? "");
    try {
      // No fsync: the page cache survives the process, and a message does not cause a power failure.
      if (this.#descriptor !== null) writeSync(this.#descriptor, this.#bytes, 0, markBytes, 0);
    } catch {
      // A failing disk must not stop the flows. The store reports it.
    }
  }
}
