import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { Frame, frameHead, readFrames } from "../peer/frame.ts";
import { slotsMax } from "../node/slot-homes.ts";
import type { Protocol } from "../lifecycle/protocol.ts";
import { NodeLink } from "../peer/node-link.ts";
import type { NodeRecord, SentFrames } from "../log/record-bytes.ts";
import type { FrameCounts } from "../log/own-records.ts";
import { type Carrier, type LinkState, partsOf, restoreBatch, type ShardEnd } from "../../mesh/mod.ts";
import type { Members } from "./simulated-etcd.ts";
import { Lane, type Life } from "../../base/fuzz/timeline.ts";

type Batch = Uint8Array<ArrayBuffer>;

/** As in `Relay`. */
const [lateMilliseconds, dialMilliseconds, audibleMilliseconds] = [900, 100, 1000];

/** The network path between two machines. */
export interface Cable {
  isBroken: boolean;
  usualMilliseconds: number;
}

/** The network paths between all machines, and the relay on each machine. */
export class Network {
  /** By incarnation ID. */
  readonly relays: Map<string, SimulatedRelay> = new Map();
  readonly #cables = new Map<string, Cable>();

  between(one: number, other: number): Cable {
    const name = `${Math.min(one, other)} ${Math.max(one, other)}`;
    const cable = this.#cables.get(name) ?? { isBroken: false, usualMilliseconds: 0.5 };
    this.#cables.set(name, cable);
    return cable;
  }
}

/** One end of a connection. Implements the part of a socket that `NodeLink` uses. */
class CableEnd extends EventEmitter {
  destroyed = false;
  other: CableEnd = this;
  readonly #life: Life;
  readonly #cable: Cable;
  readonly #incoming: Lane;
  #corked: Uint8Array[] = [];

  constructor(life: Life, cable: Cable) {
    super();
    this.#life = life;
    this.#cable = cable;
    this.#incoming = new Lane(life);
  }

  cork(): void {}

  write(bytes: Uint8Array): void {
    this.#corked.push(bytes);
  }

  uncork(): void {
    if (this.#corked.length === 0) return;
    const bytes = Buffer.concat(this.#corked);
    this.#corked = [];
    const { other } = this;
    other.#incoming.send(this.#life.timeline.delay(this.#cable.usualMilliseconds), () => {
      if (this.#cable.isBroken) other.destroy();
      if (!other.destroyed) other.emit("data", bytes);
    });
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#life.after(0, () => this.emit("close"));
    this.other.#incoming.send(this.#cable.usualMilliseconds, () => this.other.destroy());
  }
}

interface Channel {
  readonly send: (batch: Batch) => void;
  /** The other shard's node and the way to send it a bundle; null for a local shard. */
  readonly remote: {
    readonly node: number;
    readonly state: LinkState;
    readonly sendBundle: (bundle: Batch) => void;
  } | null;
  readonly incoming: Lane;
  held: Batch[] | null;
}

/** A shard's channels to the other shards; simulates `PortCarrier`. */
export class SimulatedCarrier implements Carrier {
  readonly shard: number;
  isDistributed = false;
  onBatch: Carrier["onBatch"] = () => {};
  onJoined: Carrier["onJoined"] = () => {};
  onGone: Carrier["onGone"] = () => {};
  readonly #life: Life;
  readonly #channels = new Map<number, Channel>();

  constructor(shard: number, life: Life) {
    this.shard = shard;
    this.#life = life;
  }

  get others(): readonly number[] {
    return [...this.#channels.keys()].toSorted((one, other) => one - other);
  }

  join(shard: number, channel: Pick<Channel, "send" | "remote">): void {
    this.isDistributed ||= channel.remote !== null;
    this.#channels.set(shard, { ...channel, incoming: new Lane(this.#life), held: null });
    this.onJoined(shard);
  }

  leave(shard: number, end?: ShardEnd): void {
    const channel = this.#channels.get(shard);
    if (channel === undefined) return;
    channel.incoming.drain();
    while (channel.held !== null) this.release(shard);
    this.#channels.delete(shard);
    this.onGone(shard, end);
  }

  /** Delivers a batch that has reached this shard's node. */
  give(from: number, batch: Batch): void {
    const channel = this.#channels.get(from);
    channel?.incoming.send(this.#life.timeline.delay(0.1), () => this.#take(from, channel, batch));
  }

  isRemote(shard: number): boolean {
    return this.nodeOf(shard) !== null;
  }

  nodeOf(shard: number): number | null {
    return this.#channels.get(shard)?.remote?.node ?? null;
  }

  sendBundle(_node: number, bundle: Batch, [first]: readonly { readonly shard: number }[]): void {
    if (first !== undefined) this.#channels.get(first.shard)?.remote?.sendBundle(bundle);
  }

  send(to: number, batch: Batch): void {
    this.#channels.get(to)?.send(batch.slice());
  }

  progress(to: number): number {
    return this.stateOf(to)?.progress ?? 0;
  }

  stateOf(shard: number): LinkState | null {
    return this.#channels.get(shard)?.remote?.state ?? null;
  }

  takeArrived(): void {
    for (const { incoming } of this.#channels.values()) incoming.drain();
  }

  hold(from: number): void {
    const channel = this.#channels.get(from);
    if (channel !== undefined) channel.held ??= [];
  }

  release(from: number): void {
    const channel = this.#channels.get(from);
    if (channel === undefined) return;
    const held = channel.held ?? [];
    channel.held = null;
    for (const batch of held) this.#take(from, channel, batch);
  }

  /** A simulated history sends too little data to cause backpressure. */
  waiting(): number {
    return 0;
  }

  #take(from: number, channel: Channel, batch: Batch): void {
    if (channel.held === null) this.onBatch(from, batch);
    else channel.held.push(batch);
  }
}

interface Peer {
  readonly node: number;
  readonly run: string;
  readonly link: NodeLink;
  readonly shards: Set<number>;
  isListed: boolean;
  isLate: boolean;
  waiting: (() => void)[];
}

/**
 * Simulates `Relay` without sockets or message ports. It uses the real `NodeLink`, which retransmits unacknowledged
 * frames after a reconnect.
 */
export class SimulatedRelay implements FrameCounts {
  readonly #node: number;
  readonly #run: string;
  readonly #life: Life;
  readonly #network: Network;
  readonly #protocol: Protocol | undefined;
  readonly #own = new Map<number, SimulatedCarrier>();
  readonly #peers = new Map<number, Peer>();

  constructor(
    network: Network,
    life: Life,
    { node, run, protocol }: { node: number; run: string; protocol?: Protocol },
  ) {
    this.#protocol = protocol;
    this.#node = node;
    this.#run = run;
    this.#life = life;
    this.#network = network;
    network.relays.set(run, this);
  }

  /** Number of peers that sent something recently. */
  get audible(): number {
    const since = this.#life.now() - audibleMilliseconds;
    return [...this.#peers.values()].filter(({ link }) => link.isConnected && link.heardAt > since).length;
  }

  /** As in `Relay`. */
  confirmMembership(time: number): void {
    for (const { link } of this.#peers.values()) link.confirm(time);
  }

  reaches(node: number): boolean {
    return this.#peers.get(node)?.link.isConnected === true;
  }

  /** True if the peer's shard list has arrived, or if the peer is not running. */
  hasMet(node: number): boolean {
    return this.#peers.get(node)?.isListed ?? true;
  }

  setPeers(nodes: Members["nodes"]): void {
    for (const [node, peer] of this.#peers) {
      if (nodes.get(node)?.run === peer.run) continue;
      this.#peers.delete(node);
      peer.link.close();
      for (const shard of peer.shards) this.#left(peer, shard, "evicted");
      for (const look of peer.waiting.splice(0)) look();
    }
    for (const [node, { run }] of nodes) if (node !== this.#node && !this.#peers.has(node)) this.#meet(node, run);
  }

  add(carrier: SimulatedCarrier): void {
    const { shard } = carrier;
    this.#endBefore(shard);
    for (const other of this.#own.values()) {
      other.join(shard, { remote: null, send: (batch) => carrier.give(other.shard, batch) });
      carrier.join(other.shard, { remote: null, send: (batch) => other.give(shard, batch) });
    }
    this.#own.set(shard, carrier);
    for (const peer of this.#peers.values()) {
      peer.link.send(shardsFrame(Frame.joined, [shard]));
      for (const other of peer.shards) open(peer, carrier, other);
    }
  }

  remove(shard: number): void {
    this.#own.delete(shard);
    for (const other of this.#own.values()) other.leave(shard);
    for (const { link } of this.#peers.values()) link.send(shardsFrame(Frame.left, [shard]));
  }

  sent(): readonly SentFrames[] {
    return Array.from(this.#peers, ([to, { link }]) => ({ to, frames: link.sent }));
  }

  arrived(node: number, { run, sent }: NodeRecord): Promise<void> | null {
    const peer = this.#peers.get(node);
    const frames = sent.find(({ to }) => to === this.#node)?.frames ?? 0;
    if (peer?.run !== run) return null;
    if (peer.link.received >= frames) peer.isLate = false;
    if (peer.link.received >= frames || peer.isLate) return null;
    return new Promise((resolve) => {
      const late = this.#life.after(lateMilliseconds, () => {
        peer.isLate = true;
        resolve();
      });
      const look = (): void => {
        if (peer.link.received < frames && this.#peers.get(node) === peer) return void peer.waiting.push(look);
        late.cancel();
        resolve();
      };
      peer.waiting.push(look);
    });
  }

  #meet(node: number, run: string): void {
    const onFrame = (kind: Frame, body: Buffer): void => this.#take(peer, kind, body);
    const onProgress = (): void => link.state.progressed();
    const link: NodeLink = new NodeLink({
      clock: this.#life,
      onFrame,
      onProgress,
      hasRoom: () => true,
      protocol: this.#protocol,
    });
    const peer: Peer = { node, run, link, shards: new Set(), isListed: false, isLate: false, waiting: [] };
    this.#peers.set(node, peer);
    for (const shard of this.#own.keys()) link.send(shardsFrame(Frame.joined, [shard]));
    link.send(shardsFrame(Frame.listed, []));
    if (this.#node < node) this.#dial(node, peer);
  }

  #dial(node: number, peer: Peer): void {
    if (this.#peers.get(node) !== peer) return;
    this.#life.after(dialMilliseconds, () => this.#dial(node, peer));
    const cable = this.#network.between(this.#node, node);
    const other = this.#network.relays.get(peer.run) as SimulatedRelay;
    const back = other.#peers.get(this.#node);
    const answers = !cable.isBroken && !other.#life.isOver && !other.#life.isPaused && back?.run === this.#run;
    if (peer.link.isConnected || !answers) return;
    const [here, there] = [new CableEnd(this.#life, cable), new CableEnd(other.#life, cable)];
    [here.other, there.other] = [there, here];
    attach(here, peer.link, back.link.received);
    attach(there, back.link, peer.link.received);
  }

  #take(peer: Peer, kind: Frame, body: Buffer): void {
    if (kind === Frame.listed) peer.isListed = true;
    if (kind === Frame.joined) this.#joined(peer, body.readUInt16BE(0));
    if (kind === Frame.left) this.#left(peer, body.readUInt16BE(0), "stopped");
    if (kind === Frame.batch && peer.shards.has(body.readUInt16BE(0)))
      this.#own.get(body.readUInt16BE(2))?.give(body.readUInt16BE(0), new Uint8Array(body.subarray(4)));
    if (kind === Frame.bundle && peer.shards.has(body.readUInt16BE(0))) {
      const bundle = body.subarray(4);
      for (const part of partsOf(bundle))
        this.#own.get(part.shard)?.give(body.readUInt16BE(0), restoreBatch(bundle, part));
    }
    for (const look of peer.waiting.splice(0)) look();
  }

  #joined(peer: Peer, shard: number): void {
    const known = [...this.#own.keys(), ...[...this.#peers.values()].flatMap(({ shards }) => [...shards])];
    if (known.some((later) => succeeds(later, shard))) return;
    this.#endBefore(shard);
    peer.shards.add(shard);
    for (const carrier of this.#own.values()) open(peer, carrier, shard);
  }

  #endBefore(shard: number): void {
    for (const peer of this.#peers.values()) {
      for (const earlier of peer.shards) if (succeeds(shard, earlier)) this.#left(peer, earlier, "evicted");
    }
  }

  #left(peer: Peer, shard: number, end: ShardEnd): void {
    if (peer.shards.delete(shard)) for (const carrier of this.#own.values()) carrier.leave(shard, end);
  }
}

function attach(end: CableEnd, link: NodeLink, taken: number): void {
  const socket = end as unknown as Socket;
  readFrames(
    socket,
    (kind, body) => link.take(socket, kind, body),
    Infinity,
    (count) => link.takeBytes(socket, count),
  );
  link.attach(socket, taken);
}

function open(peer: Peer, carrier: SimulatedCarrier, other: number): void {
  const { node, link } = peer;
  const send = (batch: Batch): void => link.send(shardsFrame(Frame.batch, [carrier.shard, other], batch.length), batch);
  const sendBundle = (bundle: Batch): void =>
    link.send(shardsFrame(Frame.bundle, [carrier.shard, 0], bundle.length), bundle);
  carrier.join(other, { remote: { node, sendBundle, state: link.state }, send });
}

function succeeds(shard: number, earlier: number): boolean {
  return shard > earlier && shard % slotsMax === earlier % slotsMax;
}

/** The header of a frame whose body starts with shard numbers. */
function shardsFrame(kind: Frame, shards: readonly number[], restBytes = 0): Buffer {
  const head = frameHead(kind, 2 * shards.length, restBytes);
  for (const [at, shard] of shards.entries()) head.writeUInt16BE(shard, head.length - 2 * (shards.length - at));
  return head;
}
