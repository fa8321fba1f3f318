import type { Socket } from "node:net";
import type { Clock } from "../../../foundation/base/mod.ts";
import type { FlushedReport } from "../log/log-retention.ts";
import { Frame, frameHead, greetingBytesMax, readFrames } from "./frame.ts";

/** A request for a node's flushed position. It replaces the handshake, so neither node has to be registered in etcd. */
export interface FlushedRequest {
  /** The log ID. It also authenticates the caller, because it can only be learned from etcd. */
  readonly flushedOf: string;
  /** Index of the node that the caller expects to reach. */
  readonly node: number;
}

const responseMilliseconds = 2000;

/** A greeting frame with a JSON body. */
export function greetingFrame(content: object): Buffer {
  const body = Buffer.from(JSON.stringify(content));
  return Buffer.concat([frameHead(Frame.greeting, 0, body.length), body]);
}

/** Sends the request on a new connection, and closes it. Resolves with null if there is no valid response in time. */
export function askFlushed(socket: Socket, request: FlushedRequest, clock: Clock): Promise<FlushedReport | null> {
  const { promise, resolve } = Promise.withResolvers<FlushedReport | null>();
  const timer = clock.after(responseMilliseconds, () => void socket.destroy());
  socket.on("error", () => resolve(null)).on("close", () => resolve(null));
  readFrames(socket, (_, body) => resolve(readReport(body)), greetingBytesMax);
  socket.write(greetingFrame(request));
  return promise.finally(() => {
    timer.cancel();
    socket.destroy();
  });
}

function readReport(body: Buffer): FlushedReport | null {
  try {
    const { flushed, isMaintainer = false } = JSON.parse(body.toString()) as Partial<FlushedReport>;
    return flushed === null || typeof flushed === "number" ? { flushed, isMaintainer } : null;
  } catch {
    return null;
  }
}
