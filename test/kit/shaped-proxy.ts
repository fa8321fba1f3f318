import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type Clock, pause } from "../../src/foundation/base/mod.ts";

/** The slice in which connections take turns. */
const sliceBytes = 16 * 1024;

/** A TCP proxy on loopback with a bandwidth and a delay in each direction. It can stall without losing data. */
export class ShapedProxy implements AsyncDisposable {
  /** For all connections together. */
  bytesPerSecond: number = Infinity;
  delayMilliseconds = 0;
  /** Unused time that the proxy makes up for, so that late timers on a busy machine do not lower the bandwidth. */
  burstMilliseconds = 0;
  /** Bytes that were passed on to the target. */
  forwardedBytes = 0;
  readonly #clock: Clock;
  readonly #server = createServer({ noDelay: true });
  readonly #sockets = new Set<Socket>();
  readonly #freeAt = { forward: 0, back: 0 };
  #stall: PromiseWithResolvers<void> | null = null;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The bandwidth is measured on `clock`. @param port default: a free port */
  static async start(
    clock: Clock,
    target: { readonly host: string; readonly port: number },
    port = 0,
  ): Promise<ShapedProxy> {
    const proxy = new ShapedProxy(clock);
    proxy.#server.on("connection", (socket) => {
      const onward = connect({ ...target, noDelay: true });
      void proxy.#pass(socket, onward, "forward");
      void proxy.#pass(onward, socket, "back");
    });
    await once(proxy.#server.listen(port, "127.0.0.1"), "listening");
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  stall(): void {
    this.#stall ??= Promise.withResolvers();
  }

  resume(): void {
    this.#stall?.resolve();
    this.#stall = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.resume();
    await once(this.#server.close(), "close");
  }

  async #pass(from: Socket, to: Socket, direction: "forward" | "back"): Promise<void> {
    this.#sockets.add(from.on("error", () => to.destroy()));
    let written = Promise.resolve();
    try {
      for await (const chunk of from as AsyncIterable<Buffer>) {
        for (let at = 0; at < chunk.length && !to.destroyed; at += sliceBytes) {
          const slice = chunk.subarray(at, at + sliceBytes);
          const now = this.#clock.now();
          this.#freeAt[direction] =
            Math.max(now - this.burstMilliseconds, this.#freeAt[direction]) +
            (slice.length * 1000) / this.bytesPerSecond;
          const wait = this.#freeAt[direction] - now;
          if (wait >= 1) await pause(this.#clock, wait);
          await this.#stall?.promise;
          if (direction === "forward") this.forwardedBytes += slice.length;
          const delay = this.delayMilliseconds > 0 ? pause(this.#clock, this.delayMilliseconds) : null;
          written = Promise.all([written, delay]).then(() => void to.write(slice));
        }
      }
    } catch {
      // The other end sees the connection close.
    }
    this.#sockets.delete(from);
    await written;
    to.destroySoon();
  }
}
