import { type Channel, drainReportedAbove, type LargeOutput } from "./channel.ts";

/** Bytes written to a channel at a time. */
const pieceBytes = 128 * 1024;

/** Bytes written per turn, over all channels: less than a millisecond of work. */
const turnBytesMax = 1024 * 1024;

interface Segment {
  readonly memory: Buffer;
  at: number;
  readonly end: number;
  /** True if other channels also send from this buffer. */
  readonly isShared: boolean;
}

/** One channel's pending large output. */
class Sending implements LargeOutput {
  bytes = 0;
  sharedBytes = 0;
  readonly channel: Channel;
  readonly segments: Segment[] = [];
  readonly #wake: (sending: Sending) => void;
  /** True while the channel is queued for its next piece. */
  isReady = false;

  constructor(channel: Channel, wake: (sending: Sending) => void) {
    this.channel = channel;
    this.#wake = wake;
  }

  add(memory: Buffer): void {
    this.push({ memory, at: 0, end: memory.length, isShared: false });
  }

  push(segment: Segment): void {
    const size = segment.end - segment.at;
    this.segments.push(segment);
    this.bytes += size;
    if (segment.isShared) this.sharedBytes += size;
  }

  onDrained(): void {
    this.#wake(this);
  }
}

/**
 * Sends large packets in pieces, one piece per turn. All receivers share one buffer. Otherwise a 10 MB message for
 * twenty slow clients would be copied twenty times while the event loop is blocked.
 *
 * A channel with pending large output queues all its other output after it. Channels get their next piece in FIFO
 * order, when their transport's send buffer is nearly empty.
 */
export class LargeOutputs {
  /** Called between turns when no channel uses the buffer any more. */
  onSent: (memory: Buffer) => void = () => {};
  /** Reference counts of shared buffers. A buffer that a transport may still read is removed, and never reported. */
  readonly #references = new WeakMap<Buffer, number>();
  readonly #begin: () => void;
  readonly #ready: Sending[] = [];
  readonly #sent: Buffer[] = [];
  readonly #wake = (sending: Sending): void => {
    if (!sending.isReady) this.#ready.push(sending);
    sending.isReady = true;
    this.#begin();
  };

  /** @param begin schedules a call of {@link run} */
  constructor(begin: () => void) {
    this.#begin = begin;
  }

  /** True if {@link run} has something to do. */
  get isReady(): boolean {
    return this.#ready.length > 0;
  }

  /** Queues a buffer range for the channel. The buffer must not change until {@link onSent} reports it. */
  add(channel: Channel, memory: Buffer, start: number, end: number): void {
    const sending = channel.large instanceof Sending ? channel.large : new Sending(channel, this.#wake);
    if (channel.large === null) this.#wake(sending);
    channel.large = sending;
    sending.push({ memory, at: start, end, isShared: true });
    this.#references.set(memory, (this.#references.get(memory) ?? 0) + 1);
  }

  /** Writes the next pieces round-robin, up to the turn's budget. Returns true if more channels are ready. */
  run(): boolean {
    for (let sent = 0; sent < turnBytesMax;) {
      const sending = this.#ready.shift();
      if (sending === undefined) break;
      sending.isReady = false;
      sent += this.#sendPiece(sending);
    }
    for (const memory of this.#sent.splice(0)) this.onSent(memory);
    return this.isReady;
  }

  /** Returns the number of bytes sent. */
  #sendPiece(sending: Sending): number {
    const { channel, segments } = sending;
    const [segment] = segments;
    // Skip a channel that has closed, or whose send buffer is full. The transport reports when it has drained.
    if (channel.large !== sending || segment === undefined) return 0;
    if (channel.waitingBytes - sending.bytes > drainReportedAbove) return 0;
    const start = segment.at;
    segment.at = Math.min(start + pieceBytes, segment.end);
    const size = segment.at - start;
    sending.bytes -= size;
    if (segment.isShared) sending.sharedBytes -= size;
    if (!channel.write(segment.memory.subarray(start, segment.at))) this.#references.delete(segment.memory);
    if (segment.at === segment.end) {
      segments.shift();
      if (segment.isShared) this.#release(segment.memory);
    }
    if (segments.length > 0) this.#wake(sending);
    else finish(channel);
    return size;
  }

  #release(memory: Buffer): void {
    const references = this.#references.get(memory);
    if (references === undefined) return;
    if (references > 1) {
      this.#references.set(memory, references - 1);
      return;
    }
    this.#references.delete(memory);
    this.#sent.push(memory);
  }
}

/** Switches the channel back to writing directly to its transport. */
function finish(channel: Channel): void {
  channel.large = null;
  if (channel.ending) channel.afterTurn();
  // If more is pending, the transport reports the drain.
  else if (channel.waitingBytes <= drainReportedAbove) channel.owner.onDrained();
}
