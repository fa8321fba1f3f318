// Limits the connections of the HTTP listener without failing a burst of callers.
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { getHeapStatistics } from "node:v8";
import { type Clock, Denials, type Logger, type Timer } from "../../foundation/base/mod.ts";
import { Problem } from "./problem.ts";

/** Connections that are served at once. Any caller can make each of them buffer a header of 200 KB. */
const servedMax = 128;
/** Further connections that have made a device call. */
const exemptMax = 10_000;
/** Connections that wait for their turn. Node.js buffers up to 128 KiB of each. */
const defaultWaitingMax = Math.min(10_000, Math.max(1024, Math.floor(getHeapStatistics().heap_size_limit / 2 ** 19)));
/** Longer than the request timeout, so that a waiting connection outlasts silent connections. */
const waitMilliseconds = 15_000;
/** The interval of the checks while connections wait, and the idle time after which a connection gives way. */
const checkMilliseconds = 1000;
/** Time for a refused caller to read the response. Closing a socket with unread input would reset it. */
const lingerMilliseconds = 2000;

/** A complete request without a body. Probes send it in one write. */
const probeRequest = /^(?:GET|HEAD) (\S*?)\/health(?:\/ready|\/live)?(?:\?\S*)? HTTP\/1\.[01]\r\n(?:.+\r\n)*\r\n$/;
const probeBytesMax = 4096;

/** Options of a {@link ConnectionLimit}. */
export interface ConnectionLimitOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** A prefix that the paths of health checks may have. Default: none. */
  readonly basePath?: string;
  /** Default: one per 512 KiB of the V8 heap limit, from 1,024 to 10,000. */
  readonly waitingMax?: number;
}

/**
 * Passes connections to an HTTP server in order of arrival, as far as the limit allows. A connection that cannot wait
 * gets 503 and is logged, whereas `server.maxConnections` would close it silently. A health check never waits, so
 * that slow callers cannot cause a failover.
 */
export class ConnectionLimit {
  readonly #clock: Clock;
  readonly #denials: Denials;
  readonly #waitingMax: number;
  readonly #basePath: string;
  readonly #passToServer: (socket: Socket) => void;
  /** The connections that count, each with the end of its last response; Infinity unless it is idle after one. */
  readonly #served = new Map<Socket, number>();
  readonly #exempt = new Set<Socket>();
  /** The waiting connections, each with its deadline. */
  readonly #waiting = new Map<Socket, number>();
  /** Health checks beyond the limit. Each closes after its response. */
  readonly #probes = new WeakSet<Socket>();
  /** Connections that cannot wait, and get 503 unless they begin with a health check. */
  readonly #refused = new Set<Socket>();
  #servedMax = servedMax;
  #timer: Timer | null = null;

  constructor(
    server: Server,
    { clock, logger, basePath = "", waitingMax = defaultWaitingMax }: ConnectionLimitOptions,
  ) {
    this.#clock = clock;
    this.#denials = new Denials(logger, () => clock.now());
    this.#waitingMax = waitingMax;
    const handlers = server.listeners("connection");
    this.#basePath = basePath;
    this.#passToServer = (socket) => {
      for (const handler of handlers) Reflect.apply(handler, server, [socket]);
      socket.resume();
    };
    server.removeAllListeners("connection");
    server.on("connection", (socket) => this.#enter(socket));
    server.on("request", ({ socket }, response) => {
      this.#setIdleSince(socket, Infinity);
      response.once("finish", () => this.#setIdleSince(socket, clock.now()));
    });
  }

  /** The number of connections that are served at once. Each event stream raises it by one. */
  get maxConnections(): number {
    return this.#servedMax;
  }

  set maxConnections(count: number) {
    this.#servedMax = count;
    this.#serveWaiting();
  }

  /** Stops counting a connection until it closes: after a burst of calls, idle connections must not lock others out. */
  exempt(socket: Socket): void {
    if (this.#exempt.size >= exemptMax || !this.#served.delete(socket)) return;
    this.#exempt.add(socket);
    this.#serveWaiting();
  }

  /** Returns true if the connection should close after its response, because others wait for its place. */
  mustGiveWay(socket: Socket): boolean {
    return this.#probes.has(socket) || (this.#waiting.size > 0 && this.#served.has(socket));
  }

  /** Closes the connections that the server does not know. */
  close(): void {
    this.#timer?.cancel();
    for (const socket of [...this.#waiting.keys(), ...this.#refused]) socket.destroy();
    this.#waiting.clear();
  }

  #enter(socket: Socket): void {
    socket.once("close", () => {
      for (const sockets of [this.#served, this.#exempt, this.#waiting, this.#refused]) sockets.delete(socket);
      this.#serveWaiting();
    });
    if (this.#served.size < this.#servedMax) return this.#serve(socket);
    // A reset emits an error, which would crash the process without a listener.
    socket.on("error", () => {});
    if (this.#waiting.size >= this.#waitingMax) return this.#refuseUnlessProbe(socket);
    socket.once("data", (bytes: Buffer) => {
      if (!this.#waiting.has(socket)) return;
      socket.pause().unshift(bytes);
      if (this.#isProbe(bytes)) this.#serveProbe(socket);
    });
    socket.once("end", () => {
      // The caller has left without a request, which the server would notice only at its timeout.
      if (this.#waiting.has(socket)) socket.destroy();
    });
    this.#waiting.set(socket, this.#clock.now() + waitMilliseconds);
    this.#timer ??= this.#clock.after(checkMilliseconds, () => this.#check());
  }

  #refuseUnlessProbe(socket: Socket): void {
    const decide = (bytes?: Buffer): void => {
      deadline.cancel();
      socket.off("data", decide);
      if (socket.destroyed) return;
      if (bytes === undefined || !this.#isProbe(bytes))
        return this.#refuse(socket, `${this.#waitingMax} more are waiting`);
      socket.pause().unshift(bytes);
      this.#serveProbe(socket);
    };
    const deadline = this.#clock.after(checkMilliseconds, () => decide());
    this.#refused.add(socket.on("data", decide));
  }

  #isProbe(bytes: Buffer): boolean {
    const prefix = bytes.length > probeBytesMax ? undefined : probeRequest.exec(bytes.toString("latin1"))?.[1];
    return prefix === "" || prefix === this.#basePath;
  }

  #serveProbe(socket: Socket): void {
    this.#waiting.delete(socket);
    this.#refused.delete(socket);
    this.#probes.add(socket);
    this.#passToServer(socket);
  }

  #serve(socket: Socket): void {
    this.#served.set(socket, Infinity);
    this.#passToServer(socket);
  }

  #setIdleSince(socket: Socket, time: number): void {
    if (this.#served.has(socket)) this.#served.set(socket, time);
  }

  #serveWaiting(): void {
    for (const socket of this.#waiting.keys()) {
      if (this.#served.size >= this.#servedMax) return;
      this.#waiting.delete(socket);
      this.#serve(socket);
    }
  }

  /** Refuses overdue connections, and closes idle connections for those that still wait. */
  #check(): void {
    const now = this.#clock.now();
    for (const [socket, deadline] of this.#waiting) {
      if (deadline > now) break;
      this.#waiting.delete(socket);
      this.#refuse(socket, `no place became free within ${waitMilliseconds / 1000} s`);
    }
    const idle = [...this.#served].filter(([, since]) => now - since >= checkMilliseconds);
    for (const [socket] of idle.slice(0, this.#waiting.size)) socket.destroy();
    this.#timer = this.#waiting.size === 0 ? null : this.#clock.after(checkMilliseconds, () => this.#check());
  }

  #refuse(socket: Socket, cause: string): void {
    const reason = `${this.#served.size} HTTP connections are being served, and ${cause}`;
    this.#denials.report("HTTP connection refused", () => ({
      action: "connect",
      clientId: null,
      address: socket.remoteAddress ?? "",
      listener: "http",
      reasonCode: null,
      reason,
    }));
    const body = JSON.stringify(new Problem("busy", reason).body);
    const head = [
      "HTTP/1.1 503 Service Unavailable",
      "Connection: close",
      "Retry-After: 1",
      "Content-Type: application/problem+json",
      `Content-Length: ${Buffer.byteLength(body)}`,
    ];
    socket.end(`${head.join("\r\n")}\r\n\r\n${body}`).resume();
    this.#refused.add(socket);
    this.#clock.after(lingerMilliseconds, () => {
      socket.destroy();
      this.#denials.flush();
    });
  }
}
