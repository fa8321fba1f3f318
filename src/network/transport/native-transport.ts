import { unlinkSync } from "node:fs";
import { runImmediately } from "../../foundation/base/mod.ts";
import { drainReportedAbove } from "./channel.ts";
import { ipv4Wildcard, ipOf, lacksIpv6 } from "./host-address.ts";
import { listenError } from "./listen-error.ts";
import type { Accept, ListeningSocket, ListenOptions } from "./listening-socket.ts";
import {
  type FrameCalls,
  frameCallsOf,
  type NativeAddon,
  type NativeBackend,
  type NativeHandle,
  type NativeOptions,
  nameOfErrno,
  type NewTlsServer,
} from "./native-addon.ts";
import { NativeChannel, type NativeShared } from "./native-channel.ts";
import type { Transport } from "./transport.ts";
import type { Turn, TurnSink } from "./turn.ts";
import { removeStaleSocket, setSocketMode } from "./unix-socket.ts";

/** Settings of a native transport. The optional ones are for tests. */
export interface NativeSettings {
  readonly backend: NativeBackend;
  /** Maximum number of connections. */
  readonly connectionsMax: number;
  /** Approximate time to wait for more input under load; 0 disables batching. */
  readonly gatherMicroseconds: number;
  readonly areaBytes?: number;
  readonly ringEntries?: number;
  readonly receiveBuffers?: number;
  readonly incrementalBuffers?: boolean;
  readonly deferredWork?: boolean;
}

/** Event kinds, as EventKind in native/src/transport.h. */
const EventKind = { accepted: 1, received: 2, held: 3, ended: 4, drained: 5, closed: 6 } as const;

const eventSize = 4;
const eventsMax = 8192;
const sendSize = 3;
const sendsMax = 4096;
const slotsMax = 1 << 20;
/** Maximum bytes received per wake-up. The rest stays in the kernel. */
const defaultAreaBytes = 2 * 1024 * 1024;

interface NativeListener {
  readonly turn: Turn;
  readonly accept: Accept;
}

/** The io_uring or epoll transport. Reads and writes many connections with one call per wake-up. */
export class NativeTransport implements Transport, TurnSink {
  readonly newTlsServer: NewTlsServer | null;
  readonly frameCalls: FrameCalls | null;
  readonly #handle: NativeHandle;
  readonly #area: Buffer;
  readonly #events = new Int32Array(eventsMax * eventSize);
  readonly #sends = new Int32Array(sendsMax * sendSize);
  readonly #shared: NativeShared;
  readonly #channels: (NativeChannel | null)[] = [];
  readonly #listeners: (NativeListener | null)[] = [];
  #sendCount = 0;
  #records: Int32Array | null = null;
  #inBatch = false;
  #turnEnd: (() => void) | null = null;

  /** @throws NativeError a system call failed */
  constructor(addon: NativeAddon, settings: NativeSettings) {
    const pending = new Int32Array(Math.min(settings.connectionsMax, slotsMax));
    this.#area = Buffer.from(new ArrayBuffer(settings.areaBytes ?? defaultAreaBytes));
    const options: NativeOptions = {
      backend: settings.backend,
      area: this.#area,
      events: this.#events,
      sends: this.#sends,
      pending,
      onBatch: (count) => this.#onBatch(count),
      drainReportedAbove,
      gatherMicroseconds: settings.gatherMicroseconds,
      ringEntries: settings.ringEntries ?? 4096,
      receiveBuffers: settings.receiveBuffers ?? 32,
      incrementalBuffers: settings.incrementalBuffers ?? true,
      // Electron runs the loop in slices, and its windows must stay responsive between them.
      deferredWork: settings.deferredWork ?? process.versions["electron"] === undefined,
    };
    this.newTlsServer = addon.TlsServer ?? null;
    this.frameCalls = frameCallsOf(addon);
    this.#handle = new addon.Transport(options);
    this.#shared = { handle: this.#handle, pending };
  }

  get sink(): TurnSink {
    return this;
  }

  get received(): Buffer {
    return this.#area;
  }

  /** The receive area is overwritten after its batch, so it lasts only for a turn that ends with the batch. */
  get holdsReceived(): boolean {
    return this.#turnEnd !== null;
  }

  get waited(): number {
    return this.#handle.waited();
  }

  /** A turn that starts in a batch ends with that batch, so its output is sent before the loop does other work. */
  schedule(run: () => void): void {
    if (this.#inBatch && this.#turnEnd === null) this.#turnEnd = run;
    else runImmediately(run);
  }

  async listen({ address, turn, accept, reusePort = false }: ListenOptions): Promise<ListeningSocket> {
    const unix = address.kind === "unix";
    const host = unix ? "" : await ipOf(address.host);
    if (host === null) throw listenError("ENOTFOUND", address);
    const path = unix ? address.path : "";
    if (unix) await removeStaleSocket(path);
    const listen = (ip: string): number => this.#handle.listen(ip, unix ? 0 : address.port, path, reusePort);
    let number = listen(host);
    if (number < 0 && lacksIpv6(host, nameOfErrno(number))) number = listen(ipv4Wildcard);
    if (number < 0) {
      const code = nameOfErrno(number);
      // Match libuv, and therefore node:net.
      throw listenError(code === "ENOENT" ? "EACCES" : code, address);
    }
    if (unix && address.mode !== undefined) setSocketMode(path, address.mode);
    this.#listeners[number] = { turn, accept };
    const local = this.#handle.listenerAddress(number);
    return {
      address: unix ? `unix:${path}` : local,
      port: unix ? 0 : Number(local.slice(local.lastIndexOf(":") + 1)),
      close: () => {
        if (this.#listeners[number] === null) return Promise.resolve();
        this.#listeners[number] = null;
        this.#handle.closeListener(number);
        if (unix) unlinkQuietly(path);
        return Promise.resolve();
      },
    };
  }

  close(): void {
    this.#handle.close();
    for (const channel of this.#channels.splice(0)) if (channel !== null) channel.slot = -1;
  }

  useChunk(index: number, chunk: Buffer): void {
    this.#handle.setChunk(index, chunk);
  }

  add(slot: number, first: number, total: number): boolean {
    const at = this.#sendCount * sendSize;
    this.#sends[at] = slot;
    this.#sends[at + 1] = first;
    this.#sends[at + 2] = total;
    return ++this.#sendCount === sendsMax;
  }

  send(records: Int32Array): void {
    const count = this.#sendCount;
    if (count === 0) return;
    this.#sendCount = 0;
    if (records !== this.#records) {
      this.#records = records;
      this.#handle.useRecords(records);
    }
    this.#handle.flush(count);
  }

  #onBatch(count: number): void {
    this.#inBatch = true;
    const failures: unknown[] = [];
    for (let index = 0; index < count; index++) {
      try {
        this.#handleEvent(index * eventSize);
      } catch (error) {
        // Keep processing the events of other connections.
        failures.push(error);
      }
    }
    this.#inBatch = false;
    const turnEnd = this.#turnEnd;
    this.#turnEnd = null;
    turnEnd?.();
    if (failures.length > 0) throw failures[0];
  }

  #handleEvent(at: number): void {
    const slot = this.#events[at + 1] as number;
    const offset = this.#events[at + 2] as number;
    const channel = this.#channels[slot];
    switch (this.#events[at]) {
      case EventKind.received:
        if (channel?.ending === false) {
          channel.owner.onBytes(this.#area, offset, offset + (this.#events[at + 3] as number));
        }
        break;
      case EventKind.accepted:
        this.#accept(slot, offset);
        break;
      case EventKind.held:
        this.#deliverHeld(slot);
        break;
      case EventKind.ended:
        if (channel?.ending === false && !this.#handle.putOffEnd(slot)) channel.owner.onEnded();
        break;
      case EventKind.drained:
        if (channel?.slot === slot) channel.notifyDrained();
        break;
      case EventKind.closed:
        this.#channels[slot] = null;
        channel?.closed(offset === 0 ? null : nameOfErrno(-offset));
        break;
      default:
        break;
    }
  }

  #accept(slot: number, listener: number): void {
    const open = this.#listeners[listener] ?? null;
    if (open === null) {
      this.#handle.destroy(slot);
      return;
    }
    const channel = new NativeChannel(slot, this.#shared, open.turn);
    this.#channels[slot] = channel;
    const owner = open.accept(channel);
    if (owner === null) channel.destroy();
    else channel.owner = owner;
  }

  #deliverHeld(slot: number): void {
    const held = this.#handle.takeHeld(slot);
    const channel = this.#channels[slot];
    if (held !== null && channel?.ending === false) channel.owner.onBytes(held, 0, held.length);
  }
}

/** Removes a Unix socket file on close, as node:net does. */
function unlinkQuietly(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // The file has already been removed.
  }
}
