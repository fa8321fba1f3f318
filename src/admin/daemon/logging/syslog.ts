// Log output to syslog, over a local Unix socket or UDP.

import { createSocket, type SocketOptions } from "node:dgram";
import { lookup } from "node:dns";
import { isIP, isIPv6 } from "node:net";
import { hostname as machineName } from "node:os";
import { syslogSeverities, systemReason } from "../../../foundation/base/mod.ts";
import type { LogDestination, LogTrouble } from "./log-destination.ts";
import { entryText } from "./line-logger.ts";

/** The transport to a syslog server. */
interface Transport {
  /** True for a local Unix socket. */
  readonly isLocal: boolean;
  /** @param done receives the reason for a failure, or null if no failure was detected */
  send(message: Buffer, done: (reason: string | null) => void): void;
  close(): Promise<void>;
}

/** Options of a {@link Syslog}. */
export interface SyslogOptions extends LogTrouble {
  /** `syslog`: the local daemon. `syslog://HOST:PORT`: UDP. `syslog:///PATH`: another Unix socket. */
  readonly address: string;
  /** The format of the message body. */
  readonly format: "text" | "json";
}

/** Facility "daemon" (RFC 5424, section 6.2.1). */
const facility = 3;

/** A message size that most servers accept. RFC 5426 section 3.2 recommends support for at least 2048 bytes. */
const messageBytesMax = 8192;

const localSocket = "/dev/log";
const defaultPort = 514;

/** Converts JSON log lines to syslog messages and sends them. */
export class Syslog implements LogDestination {
  readonly #options: SyslogOptions;
  readonly #transport: Transport;
  readonly #machine = machineName() || "-";
  #isFailing = false;
  #droppedLines = 0;

  private constructor(options: SyslogOptions, transport: Transport) {
    this.#options = options;
    this.#transport = transport;
  }

  static async open(options: SyslogOptions): Promise<Syslog> {
    const { address } = options;
    const { hostname, port, pathname } = new URL(address === "syslog" ? `syslog://${localSocket}` : address);
    if (hostname === "") return new Syslog(options, await localTransport(decodeURIComponent(pathname)));
    return new Syslog(
      options,
      udpTransport(hostname.replace(/^\[|\]$/g, ""), port === "" ? defaultPort : Number(port)),
    );
  }

  write(line: string): void {
    const entry = JSON.parse(line) as Readonly<Record<string, unknown>>;
    const text = this.#options.format === "json" ? line.trimEnd() : entryText(entry);
    const priority = facility * 8 + (syslogSeverities[String(entry["level"])] ?? 6);
    const message = truncated(`<${priority}>${this.#header(String(entry["time"]))}${text}`);
    this.#transport.send(message, (reason) => this.#recordResult(reason));
  }

  reopen(): void {}

  close(): Promise<void> {
    return this.#transport.close();
  }

  #recordResult(reason: string | null): void {
    if (reason === null) {
      const lines = this.#droppedLines;
      this.#droppedLines = 0;
      this.#isFailing = false;
      if (lines > 0) this.#options.onLeftOut(lines);
      return;
    }
    this.#droppedLines++;
    if (!this.#isFailing) this.#options.onFailure(`${this.#options.address} (${reason})`);
    this.#isFailing = true;
  }

  /**
   * Uses RFC 5424 over the network and the syslog(3) format on a local socket, where journald, rsyslog and syslog-ng
   * would read the version number as the program name.
   */
  #header(time: string): string {
    if (!this.#transport.isLocal) return `1 ${time} ${this.#machine} akasa ${process.pid} - - `;
    // For example "Sun Dec 20 2026 20:15:04 GMT+0000", in local time.
    const parts = new Date(time).toString().split(" ");
    const [, month = "", day = "", , clock = ""] = parts;
    return `${month} ${String(Number(day)).padStart(2)} ${clock} akasa[${process.pid}]: `;
  }
}

async function localTransport(path: string): Promise<Transport> {
  const { loadAddon, sendDatagram } = await import("../../../network/transport/mod.ts");
  const loaded = loadAddon();
  return {
    isLocal: true,
    send: (message, done) => done(sendDatagram(path, message.toString(), loaded)),
    close: () => Promise.resolve(),
  };
}

function udpTransport(host: string, port: number): Transport {
  const socket = createSocket({ type: isIPv6(host) ? "udp6" : "udp4", lookup: sharedLookup() });
  // UDP has no acknowledgements, so losses are not detected.
  socket.on("error", () => {}).unref();
  let last = Promise.resolve();
  let isClosed = false;
  return {
    isLocal: false,
    send(message, done) {
      if (isClosed) return;
      last = new Promise((resolve) => {
        socket.send(message, port, host, (error) => {
          done(error === null ? null : systemReason(error));
          resolve();
        });
      });
    },
    async close() {
      isClosed = true;
      await last;
      socket.close();
    },
  };
}

type Lookup = NonNullable<SocketOptions["lookup"]>;

/**
 * Shares one DNS lookup among all waiting messages. A failing lookup can block a libuv thread for ten seconds, and the
 * store writes on the same threads.
 */
function sharedLookup(): Lookup {
  let waiting: Parameters<Lookup>[2][] = [];
  return (name, options, callback) => {
    if (isIP(name) > 0) {
      lookup(name, options, callback);
      return;
    }
    if (waiting.push(callback) > 1) return;
    lookup(name, options, (error, address, family) => {
      const served = waiting;
      waiting = [];
      for (const notify of served) notify(error, address, family);
    });
  };
}

/** Truncates a long message at a character boundary. */
function truncated(text: string): Buffer {
  const bytes = Buffer.from(text);
  if (bytes.length <= messageBytesMax) return bytes;
  let end = messageBytesMax;
  while (((bytes[end] as number) & 0xc0) === 0x80) end--;
  return bytes.subarray(0, end);
}
