// Carries an in-memory connection over a message port, so that its client can be on another thread. A message is a
// chunk of bytes, or null to acknowledge a chunk. Each side waits for acknowledgements, which gives back pressure.
import { Duplex } from "node:stream";
import type { MessagePort } from "node:worker_threads";
import type { MemoryPeer } from "./memory.ts";

const unacknowledgedMax = 16;

/** The broker's end. */
export function servePort(port: MessagePort, peer: MemoryPeer): void {
  let unacknowledged = 0;
  peer.onBytes = (bytes) => {
    post(port, bytes);
    if (++unacknowledged >= unacknowledgedMax) peer.stalled = true;
  };
  peer.onRead = () => port.postMessage(null);
  peer.onClosed = () => port.close();
  port.once("close", () => peer.destroy());
  port.on("message", (bytes: Uint8Array | null) => {
    if (bytes !== null) peer.send(bytes);
    else if (--unacknowledged === 0 && peer.stalled) peer.drain();
  });
}

/** The client's end. */
export function portStream(port: MessagePort): Duplex {
  let onWritten: (() => void) | null = null;
  let unacknowledged = 0;
  const stream = new Duplex({
    read() {
      for (; unacknowledged > 0; unacknowledged--) port.postMessage(null);
    },
    writev(chunks, done) {
      onWritten = done;
      post(port, Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer)));
    },
    final(done) {
      port.close();
      done();
    },
    destroy(error, done) {
      port.close();
      done(error);
    },
  });
  port.on("message", (bytes: Uint8Array | null) => {
    if (bytes === null) onWritten?.();
    else {
      unacknowledged++;
      stream.push(bytes);
    }
  });
  port.once("close", () => stream.push(null));
  return stream.once("end", () => stream.destroy());
}

/** Copies the bytes, because posting a pooled buffer would clone its whole pool. */
function post(port: MessagePort, bytes: Buffer): void {
  const copy = new Uint8Array(bytes);
  port.postMessage(copy, [copy.buffer]);
}
