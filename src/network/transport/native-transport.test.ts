import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { createInterface, type Interface } from "node:readline";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { freePort } from "../../../test/kit/free-ports.ts";
import { pollInterval } from "../../../test/kit/poll-interval.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { addonFolder, openNative, nativeSkipReason } from "../../../test/contract/transport/native-wire.ts";
import { fanOut, patterned } from "../../../test/contract/transport/packets.ts";
import {
  loopback,
  openSockets,
  type Stream,
  turnOf,
  turnsOver,
  unixPath,
} from "../../../test/contract/transport/wire.ts";
import type { Channel, ChannelOwner } from "./channel.ts";
import type { NativeTransport } from "./native-transport.ts";

const program = fileURLToPath(new URL("../../../test/contract/transport/echo-program.ts", import.meta.url));

interface EchoProcess extends AsyncDisposable {
  readonly port: number;
  readonly child: ChildProcess;
  /** Resolves with the next line that fits. */
  line(pattern: RegExp): Promise<string>;
}

function lineOf(lines: Interface, pattern: RegExp): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  lines.on("line", (line) => {
    if (pattern.test(line)) resolve(line);
  });
  return promise;
}

async function startEcho(wanted: object, wrapper: readonly string[] = []): Promise<EchoProcess> {
  const [command, ...words] = [...wrapper, process.execPath, program, JSON.stringify({ port: 0, ...wanted })];
  const child = spawn(command, words, { stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout });
  const port = Number((await lineOf(lines, /^port /)).slice("port ".length));
  return {
    port,
    child,
    line: (pattern) => lineOf(lines, pattern),
    async [Symbol.asyncDispose]() {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    },
  };
}

async function open(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  await once(socket, "connect");
  return socket;
}

/** Listens with a transport; `heard` resolves with the first bytes of anybody. */
async function listen(transport: NativeTransport): Promise<{ readonly port: number; readonly heard: Promise<void> }> {
  const { promise: heard, resolve: onBytes } = Promise.withResolvers<void>();
  const owner = { onBytes: () => onBytes(), onDrained() {}, onEnded() {}, onClosed() {} };
  const { port } = await transport.listen({ address: loopback, turn: turnOf(transport), accept: () => owner });
  return { port, heard };
}

/** Whether the other side answers `text`; false where it closes instead. */
async function answers(socket: Socket, text: string): Promise<boolean> {
  // A reset is an answer too: `once` rejects with it.
  const listening = new AbortController();
  const { signal } = listening;
  const come = [once(socket, "data", { signal }), once(socket, "close", { signal }).then(() => null)];
  const answer = Promise.race(come).catch(() => null);
  socket.write(text);
  const data = await answer;
  listening.abort();
  return data !== null && String(data[0]) === text;
}

/** Excludes the threads of the compiler and the garbage collector, which wake up at any time. */
function sleepsOfThisThread(): number {
  return Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(readFileSync("/proc/thread-self/status", "latin1"))?.[1]);
}

/** The bytes in the kernel's send queue of a channel, without those in the receive buffer of its peer. */
function sendQueueBytes({ remoteAddress }: Channel): number {
  const port = Number(remoteAddress.split(":")[1]).toString(16).padStart(4, "0");
  const established = new RegExp(`:${port} 01 (\\w+):`, "gi");
  // The table can omit a socket while other sockets close.
  for (;;) {
    const rows = [...readFileSync("/proc/net/tcp", "latin1").matchAll(established)];
    // The client of another test can have the same port.
    if (rows.length > 0) return Math.min(...rows.map(([, queued = ""]) => Number.parseInt(queued, 16)));
  }
}

for (const backend of ["epoll", "io_uring"] as const) {
  describe(`the native transport over ${backend}`, { skip: nativeSkipReason(backend) ?? false }, () => {
    it("keeps the process alive while it listens, and lets it end afterwards", async () => {
      await using echo = await startEcho({ backend });
      const exit = once(echo.child, "exit");
      const socket = await open(echo.port);
      assert.ok(await answers(socket, "still here"));
      const left = echo.line(/no longer listening/);
      echo.child.kill("SIGTERM");
      await left;
      assert.ok(await answers(socket, "open connections go on"));
      socket.destroy();
      assert.deepEqual(await exit, [0, null]);
    });

    it("loses no bytes if one owner throws, and the error reaches the process", async () => {
      await using echo = await startEcho({ backend, throwsAt: "!".charCodeAt(0) });
      const told = echo.line(/uncaught: an owner that throws/);
      const [one, two] = [await open(echo.port), await open(echo.port)];
      one.write("!");
      assert.ok(await answers(two, "hello"));
      await told;
      assert.ok(await answers(one, "again"));
      for (const socket of [one, two]) socket.destroy();
    });

    it("leaves less than half a megabyte in the kernel for a client that does not read", async () => {
      await using wire = await openSockets(loopback, openNative({ backend }));
      const { channel, peer } = await wire.connect();
      peer.stopReading();
      while (channel.waitingBytes === 0) {
        fanOut(wire.turn, [channel], patterned(50_000, 1));
        await turnsOver();
      }
      const bytes = sendQueueBytes(channel);
      assert.ok(bytes < 500_000, `${bytes} bytes`);
    });

    it("passes the waiting bytes to the kernel once the send buffer is widened", { timeout: 60_000 }, async (t) => {
      await using wire = await openSockets(loopback, openNative({ backend }));
      const { channel, peer } = await wire.connect();
      peer.stopReading();
      while (channel.waitingBytes < 500_000) {
        fanOut(wire.turn, [channel], patterned(50_000, 1));
        await turnsOver();
      }
      channel.widenSendBuffer();
      while (channel.waitingBytes > 0 && !t.signal.aborted) await pollInterval();
      assert.equal(channel.waitingBytes, 0);
    });

    it("runs in several threads that share a port, and ends with a thread that is ended abruptly", async () => {
      await using first = await startEcho({ backend });
      const { port } = first;
      const workers = [];
      for (let count = 0; count < 3; count++) {
        const worker = new Worker(program, { workerData: { backend, port: 0 } });
        const [own] = (await once(worker, "message")) as [number];
        const socket = await open(own);
        assert.ok(await answers(socket, `thread ${count}`));
        workers.push({ worker, socket });
      }
      assert.ok(await answers(await open(port), "the process beside them"));
      for (const { worker, socket } of workers) {
        const closed = once(socket, "close");
        await worker.terminate();
        socket.resume();
        await closed;
      }
    });

    it("lets listeners of several threads share a port if that is asked for", async () => {
      const worker = async (port: number): Promise<[Worker, number]> => {
        const thread = new Worker(program, { workerData: { backend, port } });
        const [own] = (await once(thread, "message")) as [number];
        return [thread, own];
      };
      const free = await freePort();
      const threads = [await worker(free), await worker(free)];
      assert.deepEqual(
        threads.map(([, port]) => port),
        [free, free],
      );
      assert.ok(await answers(await open(free), "one of them"));
      for (const [thread] of threads) await thread.terminate();
    });

    it("serves the clients of several transports on one event loop", async () => {
      const gatherMicroseconds = 2000;
      await using one = await openSockets(loopback, openNative({ backend, gatherMicroseconds }));
      await using other = await openSockets(loopback, openNative({ backend, gatherMicroseconds }));
      const streams = [await one.connect(), await other.connect()];
      for (let size = 1; size <= 20; size++) {
        for (const { peer, owner } of streams) {
          peer.send(patterned(1, size));
          await owner.until(() => owner.length === size);
        }
      }
    });

    it("serves its clients beside another copy of the addon", async () => {
      const folder = `${temporaryFolder("addon")}/`;
      cpSync(addonFolder, folder, { recursive: true });
      const transports = [openNative({ backend }), openNative({ backend }, folder)];
      const listeners = await Promise.all(transports.map((transport) => listen(transport)));
      // In processes of their own: nothing else wakes this one when they speak.
      for (const { port, heard } of listeners) {
        const client = spawn(process.execPath, ["-e", `net.connect(${port}, "127.0.0.1").write("x")`]);
        await heard;
        client.kill();
        await once(client, "exit");
      }
      for (const transport of transports) transport.close();
    });

    it("sleeps when the load is over, even if that ended with a long turn", async () => {
      await using wire = await openSockets(loopback, openNative({ backend, gatherMicroseconds: 200 }));
      const streams = [];
      for (let count = 0; count < 60; count++) streams.push(await wire.connect());
      const [{ peer: last, owner }] = streams as [(typeof streams)[0]];
      for (let burst = 0; burst < 10; burst++) {
        owner.onReceived = () => {};
        for (let round = 0; round < 40; round++) {
          for (const { peer } of streams) peer.send(patterned(1, 1));
          await turn();
        }
        const received = owner.length;
        owner.onReceived = () => {
          for (const now = performance.now(); performance.now() < now + 4;);
        };
        last.send(patterned(1, 1));
        await owner.until(() => owner.length > received);
        await once(spawn("true"), "exit");
      }
      // A timer that was not stopped would wake the thread 80 times in each of these periods.
      let wakeUps = Infinity;
      for (let period = 0; period < 20 && wakeUps >= 15; period++) {
        const before = sleepsOfThisThread();
        await once(spawn("sleep", ["0.2"]), "exit");
        wakeUps = sleepsOfThisThread() - before;
      }
      assert.ok(wakeUps < 15, `${wakeUps} wake-ups`);
    });

    it("yields to the event loop while a client sends a request right after each response", async () => {
      const transport = openNative({ backend });
      const output = turnOf(transport);
      const { promise: hadItsTurn, resolve } = Promise.withResolvers<number>();
      let questions = 0;
      const accept = (channel: Channel): ChannelOwner => ({
        onBytes() {
          // Of this one nothing tells who waits.
          if (++questions === 100) setImmediate(() => resolve(questions)).unref();
          fanOut(output, [channel], patterned(1, 1));
        },
        onDrained() {},
        onEnded() {},
        onClosed() {},
      });
      const { port } = await transport.listen({ address: loopback, turn: output, accept });
      const asking = `const socket = net.connect(${port}, "127.0.0.1"); socket.on("data", () => socket.write("x"));`;
      const client = spawn(process.execPath, ["-e", `${asking} socket.write("x")`]);
      const waited = (await hadItsTurn) - 100;
      assert.ok(waited < 100, `after ${waited} questions`);
      client.kill();
      await once(client, "exit");
      transport.close();
    });

    it("counts the time that it waits in place of the event loop, which keeps running", async () => {
      const transport = openNative({ backend });
      await using wire = await openSockets(loopback, transport);
      await wire.connect();
      const before = transport.waited;
      // Another process ends the wait, but only after it has found this thread asleep 20 times.
      const watching = 'for _ in $(seq 20); do until grep -q "^State:.S" /proc/$PPID/status; do :; done; done';
      await once(spawn("sh", ["-c", watching], { stdio: "ignore" }), "exit");
      const waited = transport.waited - before;
      // With epoll the loop itself waits.
      if (backend === "epoll") assert.equal(waited, 0);
      else assert.ok(waited > 1, `${waited} ms`);
    });

    it("closes a client immediately if no descriptor is left, and accepts others once there is one", async () => {
      await using echo = await startEcho({ backend }, ["prlimit", "--nofile=60:60"]);
      const sockets: Socket[] = [];
      let refused = 0;
      while (refused === 0 && sockets.length < 100) {
        const socket = await open(echo.port);
        if (await answers(socket, "x")) sockets.push(socket);
        else refused++;
      }
      assert.equal(refused, 1, `${sockets.length} connections were served`);
      assert.ok(sockets.length > 5);
      const closing = sockets.splice(0, 3);
      for (const socket of closing) socket.end();
      await Promise.all(closing.map((socket) => once(socket, "close")));
      const late = await open(echo.port);
      assert.ok(await answers(late, "there is room again"));
      for (const socket of [...sockets, late]) socket.destroy();
    });

    it("refuses connections beyond its slots, and uses slots again", async () => {
      await using wire = await openSockets(loopback, openNative({ backend, connectionsMax: 2 }));
      const [one, two] = [await wire.connect(), await wire.connect()];
      const third = wire.knock();
      await third.inbox.until(() => third.inbox.ended);
      one.peer.destroy();
      await one.owner.until(() => one.owner.closed > 0);
      const again = await wire.connect();
      again.peer.send(patterned(100, 1));
      await again.owner.until(() => again.owner.length === 100);
      two.peer.send(patterned(50, 1));
      await two.owner.until(() => two.owner.length === 50);
    });

    it("pins no receive buffer for idle connections", async () => {
      const scarce = { areaBytes: 16 * 1024, receiveBuffers: 4, ringEntries: 8 };
      await using wire = await openSockets(loopback, openNative({ backend, ...scarce }));
      const idle = [];
      for (let count = 0; count < 64; count++) idle.push(await wire.connect());
      const { owner, peer } = await wire.connect();
      peer.send(patterned(1_000_000, 1));
      await owner.until(() => owner.length === 1_000_000);
      assert.ok(owner.received.equals(patterned(1_000_000, 1)));
      assert.ok(idle.every((stream) => stream.owner.length === 0));
    });

    it("sends the rest of a partial send while 1,300 other connections receive input", async () => {
      // With io_uring, the completion of the send comes after more completions than the ring holds.
      const transport = openNative({ backend, ringEntries: 16, deferredWork: false });
      await using wire = await openSockets({ kind: "unix", path: unixPath() }, transport);
      const others: Stream[] = [];
      while (others.length < 1300) others.push(await wire.connect());
      const [slow, bystander] = [await wire.connect(), await wire.connect()];
      slow.peer.stopReading();
      const sent: Buffer[] = [];
      slow.owner.onReceived = () => {
        for (const { peer } of others) peer.send(Buffer.from("x"));
        const packet = patterned(50_000, sent.length);
        sent.push(packet);
        fanOut(wire.turn, [slow.channel], packet);
        // The next output reuses the memory of the packet.
        wire.turn.flush();
        fanOut(wire.turn, [bystander.channel], Buffer.from("y"));
      };
      for (let round = 1; slow.channel.waitingBytes === 0; round++) {
        assert.ok(round <= 200, "10 MB were sent to a peer that does not read, and none of it is pending");
        slow.peer.send(Buffer.from("x"));
        for (const { owner } of others) await owner.until(() => owner.length === round);
      }
      for (const { channel, peer } of [slow, bystander]) {
        channel.end();
        peer.goOnReading();
        await peer.inbox.until(() => peer.inbox.ended);
      }
      assert.equal(bystander.peer.inbox.bytes.toString(), "y".repeat(sent.length));
      assert.equal(slow.peer.inbox.length, 50_000 * sent.length);
      assert.ok(slow.peer.inbox.bytes.equals(Buffer.concat(sent)));
    });

    it("reads what a peer had sent before it left, though writing to it fails", async () => {
      await using wire = await openSockets(loopback, openNative({ backend }));
      const { channel, owner, peer } = await wire.connect();
      peer.send(patterned(10, 0));
      await owner.until(() => owner.length === 10);
      channel.pause();
      await turnsOver();
      peer.send(patterned(30_000, 1));
      await turnsOver();
      // Our bytes, which it does not read, make the peer's system answer with a reset.
      fanOut(wire.turn, [channel], patterned(1000, 2));
      await peer.inbox.until(() => peer.inbox.length === 1000);
      peer.destroy();
      await turnsOver();
      for (let count = 0; count < 3; count++) {
        fanOut(wire.turn, [channel], patterned(1000, 3));
        await turnsOver();
      }
      assert.equal(owner.closed, 0);
      channel.resume();
      await owner.until(() => owner.closed > 0);
      assert.equal(owner.cause !== null, true);
      assert.equal(channel.waitingBytes, 0);
    });

    it("delivers the input that arrived during a pause before it reports a reset", async () => {
      await using wire = await openSockets(loopback, openNative({ backend }));
      const { channel, owner, peer } = await wire.connect();
      await turnsOver();
      peer.send(patterned(100, 1));
      peer.destroy();
      // With io_uring, closing a listener reaps the completions, so the bytes and the reset arrive during the pause.
      void wire.closeListener();
      channel.pause();
      await turnsOver();
      channel.resume();
      await owner.until(() => owner.closed + owner.ended > 0);
      assert.equal(owner.length, 100);
    });

    it("reports the peer's address, even after the peer has left", async () => {
      await using wire = await openSockets(loopback, openNative({ backend }));
      const { channel, owner, peer } = await wire.connect();
      const told = Promise.withResolvers<string>();
      const onClosed = owner.onClosed.bind(owner);
      owner.onClosed = (cause) => {
        told.resolve(channel.remoteAddress);
        onClosed(cause);
      };
      peer.destroy();
      assert.match(await told.promise, /^127\.0\.0\.1:\d+$/);
    });
  });
}
