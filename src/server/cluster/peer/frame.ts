import type { Socket } from "node:net";
import { freeBuffer } from "../../../foundation/base/mod.ts";
import { headBytes, readBodies } from "./read-bodies.ts";

/** Frame types of the peer protocol. Field sizes are in bytes. Frames are counted and acknowledged unless noted. */
export const Frame = {
  /** Handshake as JSON, the first frame on each connection; see `Greeting`. Not counted. */
  greeting: 0,
  /** Acknowledgement: frames accepted (6), wall clock (6), frames received (6), bytes received (6). Not counted. */
  taken: 1,
  /** Shard (2): the shard has started on the sender's node. */
  joined: 2,
  /** Shard (2): the shard has ended. */
  left: 3,
  /** Ends the initial list of the sender's shards. */
  listed: 4,
  /** Sending shard (2), receiving shard (2), mesh batch. */
  batch: 5,
  /** Request ID (4): requests the node's statistics. Not counted on a control connection, nor is the response. */
  question: 6,
  /** Request ID (4), response. */
  answer: 7,
  /** A page of a database snapshot; see `fetchCopy`. Not counted, and sent on a separate connection. */
  entries: 8,
  /** End of the snapshot. */
  copied: 9,
  /** A `ToReplica`, serialized with node:v8: a read request from a stateless node. */
  toReplica: 10,
  /** A `FromReplica`, serialized with node:v8. */
  fromReplica: 11,
  /** Sending shard (2), unused (2), the batches for several shards; see `Bundle`. */
  bundle: 12,
  /** Wire version (2) of the counted frames that follow on this connection. Not counted. */
  version: 255,
} as const;

/** One of {@link Frame}'s values. */
export type Frame = (typeof Frame)[keyof typeof Frame];

/** A batch exceeds its size limit by at most one message, and a message is at most 256 MiB. */
const bodyBytesMax = 0x2000_0000;

/** Size limit of the first frame, whose sender is not authenticated yet. A handshake has about 200 bytes. */
export const greetingBytesMax = 1024;

/** Allocates a frame header: body length (4), type (1), and space for the first fields of the body. */
export function frameHead(kind: Frame, fieldBytes: number, moreBytes: number): Buffer {
  const head = Buffer.alloc(headBytes + fieldBytes);
  head.writeUInt32BE(fieldBytes + moreBytes, 0);
  head[4] = kind;
  return head;
}

/**
 * Reads frames from a socket. Each body gets its own buffer, so that it can be transferred to another thread. The
 * socket's chunks are freed, so no other listener may read their bytes.
 * @param firstBytesMax the connection is closed if the body of the first frame is larger
 * @param onBytes called with the size of each chunk, after the frames that the chunk completes
 */
export function readFrames(
  socket: Socket,
  onFrame: (kind: Frame, body: Buffer<ArrayBuffer>) => void,
  firstBytesMax: number = bodyBytesMax,
  onBytes: (count: number) => void = () => {},
): void {
  let bytesMax = firstBytesMax;
  readBodies(socket, { lengthAt: 0, bytesMax: () => bytesMax }, (body, head) => {
    bytesMax = bodyBytesMax;
    onFrame(head[4] as Frame, body);
  });
  socket.on("data", ({ buffer, length }: Buffer<ArrayBuffer>) => {
    onBytes(length);
    // The chunk has been copied. If it is only a part of its buffer, the rest may be in use.
    if (length === buffer.byteLength) freeBuffer(buffer);
  });
}
