import { BatchWriter } from "./batch-writer.ts";
import { bundleHeadBytes, writePart } from "./bundle-format.ts";
import type { Link } from "./link.ts";

/** Collects the records that the links to the shards of one other node have in common; see bundle-format.ts. */
export class Bundle {
  /** The other node's index. */
  readonly node: number;
  readonly links: Set<Link> = new Set();
  /** Holds the shared records. */
  readonly writer: BatchWriter = new BatchWriter();
  /** The serial number that `FanOut` gave the latest shared record, and the record's offset. */
  recordSerial = 0;
  recordStart = 0;

  constructor(node: number) {
    this.node = node;
    this.writer.at = bundleHeadBytes;
  }

  /** False if the links send plain batches, because the node has one shard and no shared record is waiting. */
  get isInUse(): boolean {
    return this.links.size > 1 || this.writer.at > bundleHeadBytes;
  }

  /**
   * Returns a bundle with the batches of all links, and starts a new bundle.
   * @param timestamp the time on the mesh clock
   * @param now milliseconds of this shard
   */
  take(timestamp: number, now: number): Uint8Array<ArrayBuffer> {
    const { writer } = this;
    writer.bytes.writeUInt32LE(writer.at, 0);
    for (const link of this.links) if (link.begun) writePart(writer, link.takePart(timestamp, now));
    const bundle = writer.take();
    writer.at = bundleHeadBytes;
    this.recordSerial = 0;
    return bundle;
  }
}
