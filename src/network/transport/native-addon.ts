// Types and loader of the optional native addon: io_uring and epoll transports, TLS and WebSocket unmasking.
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { getSystemErrorName } from "node:util";
import { errorDetail, isError } from "../../foundation/base/mod.ts";

/**
 * Unmasks client WebSocket frames (RFC 6455 section 5.3), many times faster than JavaScript. Both calls take their
 * arguments in `range` and work in place, moving bytes only towards the start of `bytes`.
 */
export interface FrameCalls {
  /** A reusable argument array. */
  readonly range: Int32Array;
  /**
   * Concatenates the payloads of unfragmented binary frames. Stops at a frame that is of another kind, too large or
   * incomplete. `range` is input start, input end, output start and maximum payload size. On return, the first number
   * is the start of the unread input and the third is the end of the output.
   */
  readonly readFrames: (bytes: Buffer, range: Int32Array) => void;
  /** Unmasks bytes. `range` is input start, input end, output start and mask. */
  readonly unmask: (bytes: Buffer, range: Int32Array) => void;
}

/** The addon's exports, implemented in native/src/addon.cc. */
export interface NativeAddon extends Partial<Omit<FrameCalls, "range">> {
  readonly interfaceVersion: number;
  /** @throws NativeError a system call failed */
  readonly Transport: new (options: NativeOptions) => NativeHandle;
  /** Grows the process's descriptor table to `count` entries. Returns 0, or -errno. */
  growDescriptorTable(count: number): number;
  /** Sends one message to a Unix datagram socket. Returns 0, or -errno. Missing in older addons. */
  sendDatagram?(path: string, text: string): number;
  /** TLS for channels. Missing if this Node.js has no OpenSSL that the addon can use. */
  readonly TlsServer?: NewTlsServer;
}

/**
 * Creates the TLS server of one listener.
 * @throws Error OpenSSL rejects the settings
 */
export type NewTlsServer = new (settings: TlsServerSettings, memory: TlsMemory) => TlsServerHandle;

/** A listener's TLS settings. Certificates, keys and revocation lists are PEM. */
export interface TlsServerSettings {
  /** The first certificate is the default, for clients with no SNI name or an unknown one. */
  readonly certificates: readonly {
    readonly pem: string;
    readonly key: string;
    /** Certificates for the same names with other key types. */
    readonly alternatives?: TlsServerSettings["certificates"];
  }[];
  /** CAs for client certificates, and their revocation lists. */
  readonly authorities: string;
  readonly revocations: string;
  /** TLS 1.2 cipher list in OpenSSL format. */
  readonly ciphers: string;
  readonly versionMin: "TLSv1.2" | "TLSv1.3";
  /** Request a client certificate, and reject an invalid one. */
  readonly verify: boolean;
  /** Reject clients without a certificate. */
  readonly required: boolean;
  /** Session ticket keys, 80 bytes. Servers with the same keys resume each other's sessions. Null: private keys. */
  readonly ticketKeys: Buffer | null;
}

/** Memory that all TLS servers of a thread share. */
export interface TlsMemory {
  /** Decrypted input. */
  readonly plain: Buffer;
  /** Encrypted output. */
  readonly sealed: Buffer;
  /** Result of the last call: {@link TlsFlag}s, input bytes consumed, bytes in `plain`, bytes in `sealed`. */
  readonly outcome: Int32Array;
  /** The plaintext sizes of the records of the next write. OpenSSL divides a record that is too large for TLS. */
  readonly recordSizes: Int32Array;
}

/** Bits of the first number of an outcome, as TlsOutcome of native/src/tls-server.h. */
export const TlsFlag = {
  /** The handshake is complete. */
  secured: 1,
  /** The peer has sent close_notify. */
  ended: 2,
  /** The session has failed. `sealed` may contain an alert for the peer. */
  failed: 4,
  /** Call again with the remaining input. */
  again: 8,
  /** With `failed`: the client's certificate is the cause. */
  uncertified: 16,
} as const;

/** A TLS server. Sessions are small numbers, which are reused after {@link remove}. */
export interface TlsServerHandle {
  /** Creates a session that waits for the ClientHello. Returns -1 if out of memory. */
  add(): number;
  remove(session: number): void;
  /** Decrypts received bytes `bytes[start..end)`. */
  receive(session: number, bytes: Buffer, start: number, end: number): void;
  /** Encrypts `bytes[start..end)` as the records in `recordSizes`, which must fit in `sealed`. */
  write(session: number, bytes: Buffer, start: number, end: number): void;
  /** Writes close_notify. */
  end(session: number): void;
  /** Returns the reason why the last call failed. */
  reason(): string;
  /** Returns the client certificate that the last handshake step refused, DER. Absent with an older addon. */
  rejected?(): Buffer | null;
  describe(session: number): TlsDescription;
}

/** The result of a handshake. */
export interface TlsDescription {
  readonly version: string;
  readonly serverName: string | null;
  /** The client's certificate, DER. */
  readonly certificate: Buffer | null;
  /** The CAs that verified the certificate, DER. Empty for a resumed session; absent with an older addon. */
  readonly chain?: readonly Buffer[];
  /** The certificate's verification error. */
  readonly complaint: string | null;
}

/** The addon's two I/O backends. */
export type NativeBackend = "io_uring" | "epoll";

/** Options of a native transport. The buffers are shared with the addon and must not be detached. */
export interface NativeOptions {
  readonly backend: NativeBackend;
  /** The receive area. */
  readonly area: Buffer;
  /** Events, four numbers each: kind, slot, offset, length. */
  readonly events: Int32Array;
  /** Pending sends, three numbers each: slot, first record, total bytes. */
  readonly sends: Int32Array;
  /** Unsent bytes per slot. The array's length is the maximum number of connections. */
  readonly pending: Int32Array;
  /** Called once per wake-up with the number of events. */
  readonly onBatch: (count: number) => void;
  readonly drainReportedAbove: number;
  readonly gatherMicroseconds: number;
  /** Size of the io_uring submission queue. */
  readonly ringEntries: number;
  /** Number of buffers into which io_uring divides the receive area; a power of two. */
  readonly receiveBuffers: number;
  /** If false, each read takes a whole buffer, as on kernels before 6.12. */
  readonly incrementalBuffers: boolean;
  /** If true, the thread waits in io_uring, which also watches the event loop. If false, the loop watches io_uring. */
  readonly deferredWork: boolean;
}

/** A running native transport. Connections are slots: small numbers that are reused after their `closed` event. */
export interface NativeHandle {
  /** Returns the listener's number, or -errno. An empty path selects TCP. */
  listen(host: string, port: number, path: string, reusePort: boolean): number;
  listenerAddress(listener: number): string;
  closeListener(listener: number): void;
  setChunk(index: number, chunk: Buffer): void;
  /** Sets the record table that {@link flush} reads. */
  useRecords(records: Int32Array): void;
  /** Performs the first `count` entries of `sends`. */
  flush(count: number): void;
  write(slot: number, bytes: Buffer): void;
  widenSendBuffer(slot: number): void;
  pause(slot: number): void;
  resume(slot: number): void;
  end(slot: number): void;
  destroy(slot: number): void;
  /** `127.0.0.1:50123`, `[::1]:50123`, `unix`, `unknown`. */
  peerAddress(slot: number): string;
  /** If the slot was paused in the same wake-up, defers its `ended` event until resume and returns true. */
  putOffEnd(slot: number): boolean;
  /** Returns a copy of the bytes that arrived while the slot was paused. */
  takeHeld(slot: number): Buffer | null;
  /** Milliseconds that the transport has waited on behalf of the event loop. */
  waited(): number;
  /** Closes everything immediately. No more events are reported. */
  close(): void;
}

/** The addon, or the reason why it is unavailable. */
export type LoadedAddon =
  | { readonly addon: NativeAddon; readonly reason: null }
  | { readonly addon: null; readonly reason: string };

/** Must match the interface version in addon.cc. An addon with another version is not used. */
const addonInterface = 11;

const folder = fileURLToPath(new URL("../../../native/.build/", import.meta.url));
const prebuiltFolder = fileURLToPath(new URL("../../../native/prebuilt/", import.meta.url));

/**
 * Loads the locally built addon, or else a prebuilt one from the package. Never throws: without an addon, the broker
 * uses node:net.
 */
export function loadAddon(built: string = folder, prebuilt: string = prebuiltFolder): LoadedAddon {
  const system = `${prebuilt}${process.platform}-${process.arch}`;
  // Try both C libraries: loading an addon that was built for the other one fails.
  const files = [`${built}akasa-transport.node`, `${system}-glibc.node`, `${system}-musl.node`].filter(existsSync);
  let first: LoadedAddon | null = null;
  for (const file of files) {
    const loaded = loadFile(file);
    if (loaded.addon !== null) return loaded;
    first ??= loaded;
  }
  return first ?? without(whyNotBuilt(`${built}not-built.txt`));
}

function loadFile(file: string): LoadedAddon {
  let addon: NativeAddon;
  try {
    addon = createRequire(import.meta.url)(file) as NativeAddon;
  } catch (error) {
    return without(`the addon cannot be loaded: ${errorDetail(error)}`);
  }
  if (addon.interfaceVersion === addonInterface) return { addon, reason: null };
  return without("the addon was built from another version (rebuild it with node native/install.js)");
}

function without(reason: string): LoadedAddon {
  return { addon: null, reason };
}

/** Reads the reason that the install script recorded for not building the addon. */
function whyNotBuilt(file: string): string {
  const reason = existsSync(file) ? readFileSync(file, "utf8").trim() : "build it with node native/install.js";
  return `the addon was not built: ${reason}`;
}

/** Returns the frame functions for one thread, or null if the addon is too old to have them. */
export function frameCallsOf({ readFrames, unmask }: NativeAddon): FrameCalls | null {
  return readFrames === undefined || unmask === undefined ? null : { readFrames, unmask, range: new Int32Array(4) };
}

/** An error from the addon. The message names the failed operation, and `errno` is negative. */
export interface NativeError extends Error {
  readonly errno: number;
}

/** Returns true for a {@link NativeError}. */
export function isNativeCallError(error: unknown): error is NativeError {
  return isError(error) && "errno" in error && typeof error.errno === "number";
}

/** `EPERM` for -1. */
export function nameOfErrno(errno: number): string {
  return getSystemErrorName(errno);
}

/**
 * Sends one message to a Unix datagram socket, which Node.js does not support.
 * @param path a leading @ selects Linux's abstract namespace
 * @param loaded pass the addon when sending often, because finding it takes longer than sending
 * @returns null on success, otherwise the reason for the failure
 */
export function sendDatagram(path: string, text: string, loaded: LoadedAddon = loadAddon()): string | null {
  const { addon, reason } = loaded;
  if (addon?.sendDatagram === undefined) return reason ?? "the addon was built from another version";
  const error = addon.sendDatagram(path, text);
  return error === 0 ? null : nameOfErrno(error);
}
