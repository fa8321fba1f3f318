import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** A full window adds one heartbeat to the round trip. The smallest window does so at 20 Mbit/s. */
const windowBytesMin = 256 * 1024;
const windowBytesMax = 64 * 1024 * 1024;

/** Limit of the growth per round trip. */
const growthFactor = 4;

/** A frame that was sent with less data in transit measures the round trip of the empty link. */
const emptyBytes = 16 * 1024;

/** An estimate that no traffic has tested for this long is discarded, because the bandwidth may have changed. */
const unusedMilliseconds = 1000;

/** Estimates from the delay of acknowledgements how many bytes keep a link busy without building a long queue. */
export class SendWindow {
  bytes: number = windowBytesMin;
  /** Since when every frame has waited in a queue; infinity if the latest frame has not. */
  saturatedSince: number = Infinity;
  #roundTrip = Infinity;
  #usedAt = -Infinity;

  /**
   * Takes the acknowledgement of a frame.
   * @param pendingBytes the unacknowledged bytes just after the frame was sent
   * @param pendingSince when the link began to transfer those bytes. Most of a large frame may arrive before `sentAt`.
   */
  acknowledged(pendingBytes: number, sentAt: number, now: number, pendingSince: number = sentAt): void {
    const delay = Math.max(1, now - sentAt);
    if (pendingBytes < emptyBytes || delay < this.#roundTrip) this.#roundTrip = delay;
    const hasQueued = delay - this.#roundTrip >= timeouts.heartbeat / 2;
    this.saturatedSince = hasQueued ? Math.min(this.saturatedSince, sentAt) : Infinity;
    const factor = Math.min(growthFactor, (this.#roundTrip + timeouts.heartbeat) / Math.max(1, now - pendingSince));
    const estimate = Math.floor(pendingBytes * factor);
    if (factor >= 1 && estimate < this.bytes && now - this.#usedAt < unusedMilliseconds) return;
    this.bytes = Math.min(windowBytesMax, Math.max(windowBytesMin, estimate));
    this.#usedAt = now;
  }
}
