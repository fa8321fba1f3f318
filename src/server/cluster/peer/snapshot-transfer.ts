// The two ends of a snapshot connection. The source holds a read transaction for the whole transfer, during which its
// database cannot free space, so both ends give up on a transfer that makes no progress.
import type { Socket } from "node:net";
import { deserialize, serialize } from "node:v8";
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { StoreEntries } from "../../../storage/store/mod.ts";
import { Frame, frameHead, readFrames } from "./frame.ts";

/** How long one end waits for the other end. A slow transfer may take any time. */
export const stallMilliseconds = 30_000;

/** Progress is measured in writes of this size, because one page can hold a message of 256 MiB. */
const chunkBytes = 64 * 1024;

const stalledMessage = `the snapshot transfer has made no progress for ${stallMilliseconds / 1000} s`;

/** Sends a snapshot. Rejects if the snapshot fails, the peer stalls or the connection closes. */
export async function sendSnapshot(
  socket: Socket,
  pages: AsyncIterable<StoreEntries> | Iterable<StoreEntries>,
  clock: Clock,
): Promise<void> {
  const send = async (kind: Frame, body: Buffer): Promise<void> => {
    const frame = Buffer.concat([frameHead(kind, 0, body.length), body]);
    for (let at = 0; at < frame.length; at += chunkBytes) {
      if (socket.destroyed) throw new Error("the peer has closed the connection");
      if (!socket.write(frame.subarray(at, at + chunkBytes))) await drained(socket, clock);
    }
  };
  for await (const page of pages) await send(Frame.entries, serialize(page));
  await send(Frame.copied, Buffer.alloc(0));
}

/** Resolves when the socket has drained or closed. Rejects if it stalls. */
function drained(socket: Socket, clock: Clock): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = clock.after(stallMilliseconds, () => reject(new Error(stalledMessage)));
  socket.on("drain", resolve).on("close", resolve);
  return promise.finally(() => {
    timer.cancel();
    socket.off("drain", resolve).off("close", resolve);
  });
}

/**
 * Passes a snapshot to `take`, page by page, and closes the socket. Rejects if the connection closes early, the source
 * stalls or `signal` aborts. `take` is never called after the promise has settled.
 */
export async function receiveSnapshot(
  socket: Socket,
  take: (page: StoreEntries) => Promise<void>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let taken = Promise.resolve();
  let pagesWaiting = 0;
  let isOver = false;
  let timer: Timer | null = null;
  const watch = (): void => {
    timer?.cancel();
    // While this node writes a page, the delay is not the source's.
    timer = pagesWaiting > 0 || isOver ? null : clock.after(stallMilliseconds, () => reject(new Error(stalledMessage)));
  };
  const end = (): void => void socket.destroy();
  signal.addEventListener("abort", end);
  socket.on("error", reject).on("close", () => reject(new Error("connection closed before the snapshot was complete")));
  readFrames(socket, (kind, body) => {
    if (kind === Frame.copied) void taken.then(resolve, reject);
    if (kind !== Frame.entries) return;
    socket.pause();
    pagesWaiting++;
    taken = taken.then(async () => {
      if (!isOver) await take(deserialize(body) as StoreEntries);
      if (--pagesWaiting === 0) socket.resume();
      watch();
    });
    taken.catch(reject);
  });
  socket.on("data", watch);
  watch();
  try {
    await promise;
  } finally {
    isOver = true;
    watch();
    signal.removeEventListener("abort", end);
    socket.destroy();
    // A retry starts with an empty database, so no page from this attempt may be written afterwards.
    await taken.catch(() => {
      // The copy has already failed with this error.
    });
  }
}
