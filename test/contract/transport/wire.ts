import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Accept, ListenAddress, ListeningSocket } from "../../../src/network/transport/listening-socket.ts";
import type { Channel } from "../../../src/network/transport/channel.ts";
import { listenNode, type NodeStatus } from "../../../src/network/transport/node-listener.ts";
import { MemoryListener, type MemoryPeer } from "../../../src/network/transport/memory.ts";
import { BatchingNodeTransport, nodeTransport, type Transport } from "../../../src/network/transport/transport.ts";
import { Turn, type TurnSink } from "../../../src/network/transport/turn.ts";
import { RecordingOwner } from "./recording-owner.ts";
import { Signal } from "./signal.ts";

/** The client's end of a stream under test. */
export interface Peer {
  send(bytes: Uint8Array): void;
  stopReading(): void;
  goOnReading(): void;
  /** FIN. */
  end(): void;
  /** Breaks the stream. TCP sends a reset; on a Unix socket the server sees a normal end. */
  destroy(): void;
  readonly inbox: Inbox;
}

/** The bytes that the client has received. */
export class Inbox {
  readonly #pieces: Buffer[] = [];
  length = 0;
  /** True when the server has closed its direction. */
  ended = false;
  readonly #signal = new Signal();

  add(bytes: Buffer): void {
    this.#pieces.push(Buffer.from(bytes));
    this.length += bytes.length;
    this.#signal.notify();
  }

  end(): void {
    this.ended = true;
    this.#signal.notify();
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#pieces);
  }

  until(holds: () => boolean): Promise<void> {
    return this.#signal.until(holds);
  }
}

/** A stream with both its ends. */
export interface Stream {
  readonly channel: Channel;
  readonly owner: RecordingOwner;
  readonly peer: Peer;
}

/** A transport under test, with its turn and a listener. */
export interface Wire extends AsyncDisposable {
  readonly turn: Turn;
  /** Null if each channel writes directly. */
  readonly sink: TurnSink | null;
  /** Called with each accepted channel, before any of its events. */
  onAccepted: (channel: Channel) => void;
  connect(): Promise<Stream>;
  closeListener(): Promise<void>;
}

/** How a transport is opened for one test. */
export interface WireKind {
  readonly name: string;
  /** False if the peer's end closes both directions, as with WebSocket. */
  readonly halfCloses?: boolean;
  /** Framing bytes that the transport adds to a write and counts as pending. */
  readonly framingBytes?: number;
  /** The reason for skipping this transport on this machine. */
  readonly skip?: string;
  /** True for a variant of a fully tested transport. Its stress tests use smaller numbers. */
  readonly variant?: boolean;
  open(): Promise<Wire>;
}

export function newTurn(): Turn {
  return new Turn(() => performance.now(), setImmediate);
}

/** Resolves when the turn in which this is called, and one more, are over. */
export async function turnsOver(): Promise<void> {
  for (let pass = 0; pass < 3; pass++) await new Promise((resolve) => setImmediate(resolve));
}

/** A turn whose output the transport sends. */
export function turnOf(transport: Transport): Turn {
  return new Turn(
    () => performance.now(),
    (run) => transport.schedule(run),
    transport.sink,
  );
}

/** Opens a network listener and connects clients to it. */
export interface NetworkListener {
  listen(turn: Turn, accept: Accept): Promise<ListeningSocket>;
  /** Resolves when the client's side is open. */
  connect(listener: ListeningSocket): Promise<{ readonly peer: Peer; close(): void }>;
}

/** Opens a wire through a listener on `transport`. */
export async function openNetwork(network: NetworkListener, transport: Transport = nodeTransport): Promise<Wire> {
  const turn = turnOf(transport);
  const accepted: { channel: Channel; owner: RecordingOwner }[] = [];
  const arrival = new Signal();
  const listener = await network.listen(turn, (channel) => {
    wire.onAccepted(channel);
    const owner = new RecordingOwner();
    accepted.push({ channel, owner });
    arrival.notify();
    return owner;
  });
  const clients: { close(): void }[] = [];
  const wire: Wire = {
    turn,
    sink: transport.sink,
    onAccepted() {},
    async connect() {
      const number = accepted.length + 1;
      const client = await network.connect(listener);
      clients.push(client);
      await arrival.until(() => accepted.length >= number);
      return { ...(accepted[number - 1] as { channel: Channel; owner: RecordingOwner }), peer: client.peer };
    },
    closeListener: () => listener.close(),
    async [Symbol.asyncDispose]() {
      await listener.close();
      for (const client of clients) client.close();
      for (const { channel } of accepted) channel.destroy();
      await Promise.all(accepted.map(({ owner }) => owner.until(() => owner.closed > 0)));
      transport.close();
    },
  };
  return wire;
}

/** A wire that also supports connection attempts that are rejected. */
export interface SocketWire extends Wire {
  /** Starts a connection without waiting for it to be accepted. */
  knock(): Peer;
}

/** Opens a transport that listens on a socket. */
export async function openSockets(address: ListenAddress, transport: Transport): Promise<SocketWire> {
  const turn = turnOf(transport);
  const accepted: { channel: Channel; owner: RecordingOwner }[] = [];
  const arrival = new Signal();
  const listener = await transport.listen({
    address,
    turn,
    accept(channel) {
      wire.onAccepted(channel);
      const owner = new RecordingOwner();
      accepted.push({ channel, owner });
      arrival.notify();
      return owner;
    },
  });
  const sockets: Socket[] = [];
  const knock = (): [Peer, Promise<unknown>] => {
    const socket = address.kind === "unix" ? connect(address.path) : connect(listener.port, address.host);
    sockets.push(socket);
    return [socketPeer(socket), new Promise((resolve) => socket.once("connect", resolve))];
  };
  const wire: SocketWire = {
    turn,
    sink: transport.sink,
    onAccepted() {},
    async connect() {
      const number = accepted.length + 1;
      const [peer, connected] = knock();
      await Promise.all([connected, arrival.until(() => accepted.length >= number)]);
      return { ...(accepted[number - 1] as { channel: Channel; owner: RecordingOwner }), peer };
    },
    knock: () => knock()[0],
    closeListener: () => listener.close(),
    async [Symbol.asyncDispose]() {
      await listener.close();
      for (const socket of sockets) socket.destroy();
      for (const { channel } of accepted) channel.destroy();
      await Promise.all(accepted.map(({ owner }) => owner.until(() => owner.closed > 0)));
      transport.close();
    },
  };
  return wire;
}

/** The client's end of a socket, TLS or not. `raw` is the TCP socket under it. */
export function socketPeer(socket: Socket, raw: Socket = socket): Peer {
  const inbox = new Inbox();
  socket.allowHalfOpen = true;
  socket.on("data", (bytes: Buffer) => inbox.add(bytes));
  socket.on("end", () => inbox.end());
  socket.on("close", () => inbox.end());
  // A reset ends the stream; `close` follows.
  socket.on("error", () => {});
  return {
    inbox,
    send: (bytes) => void socket.write(bytes),
    stopReading: () => void socket.pause(),
    goOnReading: () => void socket.resume(),
    end: () => void socket.end(),
    destroy: () => void (raw.remoteAddress === undefined ? raw.destroy() : raw.resetAndDestroy()),
  };
}

function openMemory(): Wire {
  const turn = newTurn();
  const accepted: { channel: Channel; owner: RecordingOwner }[] = [];
  const listener = new MemoryListener(turn, (channel) => {
    wire.onAccepted(channel);
    const owner = new RecordingOwner();
    accepted.push({ channel, owner });
    return owner;
  });
  const wire: Wire = {
    turn,
    sink: null,
    onAccepted() {},
    connect() {
      const memory = listener.connect() as MemoryPeer;
      const stream = accepted.at(-1) as { channel: Channel; owner: RecordingOwner };
      return Promise.resolve({ ...stream, peer: memoryPeer(memory) });
    },
    closeListener: () => listener.close(),
    async [Symbol.asyncDispose]() {
      for (const { channel } of accepted) channel.destroy();
      await Promise.all(accepted.map(({ owner }) => owner.until(() => owner.closed > 0)));
    },
  };
  return wire;
}

function memoryPeer(memory: MemoryPeer): Peer {
  const inbox = new Inbox();
  memory.onBytes = (bytes) => inbox.add(bytes);
  memory.onClosed = () => inbox.end();
  return {
    inbox,
    send: (bytes) => memory.send(bytes),
    stopReading: () => void (memory.stalled = true),
    goOnReading: () => memory.drain(),
    end: () => memory.end(),
    destroy: () => memory.destroy(),
  };
}

let sockets = 0;
export const loopback: ListenAddress = { kind: "tcp", host: "127.0.0.1", port: 0 };

function overNode(address: ListenAddress, reading: NodeStatus): Promise<Wire> {
  return openSockets(address, { ...nodeTransport, listen: (options) => listenNode({ ...options, reading }) });
}

/** The portable transports that must pass the contract tests. native-wire.ts lists the others. */
export const wireKinds: readonly WireKind[] = [
  { name: "TCP, one receive area", open: () => overNode(loopback, "area") },
  { name: "TCP, streams", open: () => overNode(loopback, "stream") },
  { name: "TCP, waiting for more", open: () => openSockets(loopback, new BatchingNodeTransport(0.2)) },
  { name: "Unix socket", open: () => overNode({ kind: "unix", path: unixPath() }, "area") },
  { name: "memory", open: () => Promise.resolve(openMemory()) },
];

export function unixPath(): string {
  return join(tmpdir(), `akasa-contract-${process.pid}-${++sockets}.sock`);
}
