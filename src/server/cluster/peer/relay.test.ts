import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { MessagePort } from "node:worker_threads";
import {
  type Clock,
  ManualClock,
  readPemFile,
  repeat,
  silentLogger,
  systemClock,
} from "../../../foundation/base/mod.ts";
import { ShapedProxy } from "../../../../test/kit/shaped-proxy.ts";
import { needsOpenssl, TestAuthority } from "../../../../test/kit/test-certificates.ts";
import { Frame, frameHead } from "./frame.ts";
import { type NodeTls, type OwnShard, Relay, type RelayOptions } from "./relay.ts";

/** A node with one shard, which only keeps the way to the other one. */
class OneShard implements AsyncDisposable {
  readonly relay: Relay;
  readonly port: Promise<MessagePort>;
  #opened: MessagePort | null = null;
  #uplink: MessagePort | null = null;

  private constructor(relay: Relay, shard: number) {
    this.relay = relay;
    const { promise, resolve } = Promise.withResolvers<MessagePort>();
    this.port = promise;
    const join: OwnShard["join"] = (_, { port }) => {
      this.#opened = port;
      resolve(port);
    };
    relay.add(shard, { connect: (uplink) => void (this.#uplink = uplink), join, leave: () => {} });
  }

  /** Sends a batch to the shard of another node. */
  send(node: number, bytes: Uint8Array): void {
    this.#uplink?.postMessage({ node, shard: node, bytes });
  }

  static async start(index: number, options: Partial<RelayOptions> = {}): Promise<OneShard> {
    const common = { host: "127.0.0.1", port: 0, tls: null, slots: 32, waitingBytesMax: 1e6, clock: systemClock };
    const relay = await Relay.listen({
      ...common,
      index,
      run: `run-${index}`,
      logger: silentLogger,
      onRefused: () => {},
      ...options,
    });
    return new OneShard(relay, index);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#opened?.close();
    await this.relay.close();
  }
}

/** Passes bytes on to a port, over connections that the test can break. */
class Breakable implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(to: number) {
    this.#server = createServer((socket) => {
      const onward = connect(to, "127.0.0.1");
      for (const [end, other] of [
        [socket, onward],
        [onward, socket],
      ] as const) {
        this.#sockets.add(end);
        end.on("error", () => {});
        end.on("close", () => other.destroy());
        end.pipe(other);
      }
    });
    this.#server.listen(0, "127.0.0.1");
  }

  async port(): Promise<number> {
    if (!this.#server.listening) await once(this.#server, "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  break(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.break();
    await new Promise<void>((resolve) => void this.#server.close(() => resolve()));
  }
}

function peerOf(index: number, port: number): { index: number; run: string; host: string; port: number } {
  return { index, run: `run-${index}`, host: "127.0.0.1", port };
}

test("batches arrive once and in order, even if the connection between two nodes breaks", async () => {
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1);
  await using channel = new Breakable(other.relay.port);
  other.relay.setPeers([peerOf(0, one.relay.port)]);
  one.relay.setPeers([peerOf(1, await channel.port())]);
  const [, to] = await Promise.all([one.port, other.port]);
  const came: number[] = [];
  const all = Promise.withResolvers<void>();
  to.on("message", (batch: Uint8Array) => {
    came.push(batch.at(-1) as number);
    if (came.length % 50 === 0) channel.break();
    if (came.length === 200) all.resolve();
  });
  for (let number = 0; number < 200; number++) one.send(1, new Uint8Array(1 + number * 500).fill(number));
  await all.promise;
  assert.deepEqual(came, [...came.keys()]);
});

/**
 * Two nodes with a proxy between them. Their clock advances in small steps, between which the sockets are read, so a
 * stall of this process does not look like a stall of the link.
 */
async function shapedPair(stepMilliseconds = 2) {
  const stack = new AsyncDisposableStack();
  const clock = new ManualClock();
  const step = (): void => clock.advance(stepMilliseconds);
  const stepping = repeat(systemClock, () => 1, step);
  stack.defer(() => stepping.cancel());
  const one = stack.use(await OneShard.start(0, { clock, waitingBytesMax: 1e9 }));
  const other = stack.use(await OneShard.start(1, { clock, waitingBytesMax: 1e9 }));
  const proxy = stack.use(await ShapedProxy.start(clock, { host: "127.0.0.1", port: other.relay.port }));
  other.relay.setPeers([peerOf(0, one.relay.port)]);
  one.relay.setPeers([peerOf(1, proxy.port)]);
  const ports = await Promise.all([one.port, other.port]);
  return { one, other, proxy, ports, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

test("large batches cross a slow link once, in both directions at the same time", async () => {
  await using pair = await shapedPair(10);
  // Five seconds on the nodes' clock.
  pair.proxy.bytesPerSecond = 200_000;
  pair.one.send(1, new Uint8Array(1_000_000));
  pair.other.send(0, new Uint8Array(1_000_000));
  await Promise.all(pair.ports.map((port) => once(port, "message")));
  assert.ok(pair.proxy.forwardedBytes < 1_100_000, `${pair.proxy.forwardedBytes}`);
});

test("a log record waits for the earlier frames of its node for as long as they keep arriving", async () => {
  await using pair = await shapedPair();
  pair.proxy.bytesPerSecond = 1_000_000;
  pair.one.send(1, new Uint8Array(1_200_000));
  await pair.other.relay.arrived(0, { run: "run-0", sent: pair.one.relay.sent() });
  assert.ok(pair.proxy.forwardedBytes > 1_200_000);
});

test("a request for statistics does not wait behind a large batch", async () => {
  await using pair = await shapedPair();
  pair.other.relay.onQuestion = () => Promise.resolve(Uint8Array.of(7));
  // The control connection is ready after these round trips.
  for (let trips = 0; trips < 5; trips++) await pair.one.relay.askAll();
  pair.proxy.bytesPerSecond = 1_000_000;
  pair.one.send(1, new Uint8Array(12_000_000));
  pair.one.relay.sent();
  assert.deepEqual(await pair.one.relay.askAll(), [Buffer.of(7)]);
  assert.ok((pair.one.relay.linkTo(1)?.pendingBytes ?? 0) > 12_000_000);
});

test("a node stays connected despite a stale etcd response that does not list it yet", async () => {
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1);
  other.relay.setPeers([peerOf(0, one.relay.port)], 8);
  one.relay.setPeers([peerOf(1, other.relay.port)], 8);
  await one.relay.met(new Set([1]));
  one.relay.setPeers([], 7);
  assert.deepEqual(one.relay.connected, [1]);
  one.relay.setPeers([], 9);
  assert.deepEqual(one.relay.connected, []);
});

test("a shard has ended once another shard has taken its slot elsewhere, in either order of events", async () => {
  await using one = await OneShard.start(0);
  await using dead = await OneShard.start(1);
  await using successor = await OneShard.start(2);
  const steps: string[] = [];
  const done = Promise.withResolvers<void>();
  const note = (step: string): void => {
    steps.push(step);
    if (step === "join 33") done.resolve();
  };
  const join: OwnShard["join"] = (shard, { port }) => {
    port.close();
    note(`join ${shard}`);
  };
  one.relay.add(32, { connect: () => {}, join, leave: (shard, end) => note(`${end} ${shard}`) });
  for (const other of [dead, successor]) other.relay.setPeers([peerOf(0, one.relay.port)]);
  one.relay.setPeers([peerOf(1, dead.relay.port)]);
  await one.relay.met(new Set([1]));
  successor.relay.add(33, { connect: () => {}, join: (_, { port }) => port.close(), leave: () => {} });
  one.relay.setPeers([peerOf(1, dead.relay.port), peerOf(2, successor.relay.port)]);
  await done.promise;
  assert.deepEqual(steps, ["join 1", "join 2", "evicted 1", "join 33"]);
  // It has not heard yet that it is.
  dead.relay.add(1, { connect: () => {}, join: () => {}, leave: () => {} });
  await dead.relay.askAll();
  assert.deepEqual(steps.slice(4), []);
});

test("a shard that takes a slot here never sees its predecessor, whose end is not yet announced", async () => {
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1);
  const steps: string[] = [];
  const noting = (own: number): OwnShard => ({
    connect: () => {},
    join: (shard, { port }) => {
      port.close();
      steps.push(`${own}: join ${shard}`);
    },
    leave: (shard) => void steps.push(`${own}: leave ${shard}`),
  });
  one.relay.add(32, noting(32));
  other.relay.setPeers([peerOf(0, one.relay.port)]);
  one.relay.setPeers([peerOf(1, other.relay.port)]);
  await one.relay.met(new Set([1]));
  one.relay.add(33, noting(33));
  assert.deepEqual(steps, ["32: join 1", "32: leave 1"]);
});

test("a peer that is not a cluster node is disconnected, and learns no cluster credential", async () => {
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1);
  one.relay.setPeers([peerOf(1, other.relay.port)]);
  const bodies = ["not JSON", "null", '{"from":1}', '{"from":1,"run":"run-1","to":"a guess","received":0}'];
  const greetings = bodies.map((body) => Buffer.concat([frameHead(Frame.greeting, 0, body.length), Buffer.from(body)]));
  const large = frameHead(Frame.batch, 0, 100_000_000);
  for (const bytes of [...greetings, large]) {
    const stranger = connect(one.relay.port, "127.0.0.1");
    stranger.write(bytes);
    assert.equal((await buffer(stranger)).length, 0, bytes.toString("latin1"));
  }
});

test("a node stops even while a silent peer is connected", async () => {
  const one = await OneShard.start(0);
  const silent = connect(one.relay.port, "127.0.0.1");
  const closed = new Promise<void>((resolve) => void silent.on("close", () => resolve()));
  // Who comes later is answered: then the silent one is connected as well.
  const refused = connect(one.relay.port, "127.0.0.1");
  refused.write(frameHead(Frame.listed, 0, 0));
  await buffer(refused);
  await one[Symbol.asyncDispose]();
  await closed;
});

/** A certificate from `signer` for these names, and for a node that trusts `trusted`. */
function tlsOf(signer: TestAuthority, trusted: TestAuthority = signer, names = "IP:127.0.0.1"): NodeTls {
  const { certFile, keyFile } = signer.issue("node", { subject: "/CN=node", names });
  return { ca: readPemFile(trusted.caFile), cert: readPemFile(certFile), key: readPemFile(keyFile) };
}

test(
  "nodes show each other certificates, and refuse one of another authority with the reason",
  needsOpenssl,
  async () => {
    using authority = new TestAuthority();
    using stranger = new TestAuthority("Another Authority");
    const refused = Promise.withResolvers<void>();
    const logger = { ...silentLogger, warn: () => refused.resolve() };
    await using one = await OneShard.start(0, { tls: tlsOf(authority), logger });
    await using other = await OneShard.start(1, { tls: tlsOf(authority) });
    await using third = await OneShard.start(2, { tls: tlsOf(stranger, authority) });
    one.relay.setPeers([peerOf(1, other.relay.port), peerOf(2, third.relay.port)]);
    other.relay.setPeers([peerOf(0, one.relay.port)]);
    third.relay.setPeers([peerOf(0, one.relay.port)]);
    const [, to] = await Promise.all([one.port, other.port]);
    const came = once(to, "message");
    one.send(1, Uint8Array.of(7));
    assert.deepEqual((await came)[0], Uint8Array.of(7));
    await refused.promise;
    assert.deepEqual(one.relay.connected, [1]);
  },
);

test("a node whose certificate is rejected by its peers reports why", needsOpenssl, async () => {
  using authority = new TestAuthority();
  using stranger = new TestAuthority("Another Authority");
  const toldWith = async (tls: NodeTls): Promise<string> => {
    const told = Promise.withResolvers<string>();
    const warn = (message: string, fields?: object): void => told.resolve(`${message}: ${JSON.stringify(fields)}`);
    await using node = await OneShard.start(1, { tls, logger: { ...silentLogger, warn } });
    await using other = await OneShard.start(0, { tls: tlsOf(authority) });
    node.relay.setPeers([peerOf(0, other.relay.port)]);
    return await told.promise;
  };
  const refused = /^peers will reject this node's certificate: /;
  assert.match(await toldWith(tlsOf(authority, authority, "DNS:elsewhere.example.com")), refused);
  assert.match(await toldWith(tlsOf(stranger, authority)), refused);
  // It trusts itself, and not the others.
  assert.match(await toldWith(tlsOf(stranger)), /^peer connection failed: .*certificate/);
});

test("a node that ends as soon as it listens does not blame its certificate", needsOpenssl, async () => {
  using authority = new TestAuthority();
  await using other = await OneShard.start(1);
  const told: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void told.push(message) };
  const node = await OneShard.start(0, { tls: tlsOf(authority), logger });
  await node.relay.close();
  // Whatever became of its own connection is known before this later one is accepted.
  const later = connect(other.relay.port, "127.0.0.1");
  await once(later, "connect");
  later.destroy();
  assert.deepEqual(told, []);
});

test("a failed copy has ended: none of its data arrives after the next attempt has begun", async () => {
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1);
  one.relay.setPeers([peerOf(1, other.relay.port)]);
  other.relay.setPeers([peerOf(0, one.relay.port)]);
  const taking = Promise.withResolvers<void>();
  other.relay.onCopy = async function* () {
    yield [[Buffer.from("key"), Buffer.from("value")]];
    await taking.promise;
    throw new Error("the disk fails");
  };
  const steps: string[] = [];
  const failed = Promise.withResolvers<void>();
  const take = async (): Promise<void> => {
    taking.resolve();
    // Longer than the connection lasts.
    for (let turn = 0; turn < 200 && steps.length === 0; turn++) await new Promise(setImmediate);
    steps.push("taken");
  };
  const copying = one.relay.fetchCopy(1, take, new AbortController().signal);
  copying.catch(() => {
    steps.push("failed");
    failed.resolve();
  });
  await failed.promise;
  assert.deepEqual(steps, ["taken", "failed"]);
});

test("nodes know how far their clocks are apart", async () => {
  const ahead: Clock = { ...systemClock, wallTime: () => systemClock.wallTime() + 60_000 };
  await using one = await OneShard.start(0);
  await using other = await OneShard.start(1, { clock: ahead });
  other.relay.setPeers([peerOf(0, one.relay.port)]);
  one.relay.setPeers([peerOf(1, other.relay.port)]);
  await Promise.all([one.port, other.port]);
  const [fast, slow] = [one.relay.clockAhead(1), other.relay.clockAhead(0)];
  assert.ok(fast !== null && slow !== null);
  assert.deepEqual([Math.round(fast / 10_000), Math.round(slow / 10_000)], [6, -6]);
});
