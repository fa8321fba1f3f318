// Passes batches between the ports of local shards and the link to a peer.
import { freeBuffer } from "../../../foundation/base/mod.ts";
import { type Outgoing, partsOf, type PortEnd, restoreBatch } from "../../../mqtt/mesh/mod.ts";
import { Frame, frameHead } from "./frame.ts";
import type { NodeLink } from "./node-link.ts";

/** The relay's end of the channel between a local and a remote shard. */
export interface Channel extends PortEnd {
  readonly counts: Int32Array;
}

/** The link to a peer, and the channels to its shards: by remote shard and then by local shard. */
export interface PeerChannels {
  readonly link: NodeLink;
  readonly shards: ReadonlyMap<number, ReadonlyMap<number, Channel>>;
}

/** Sends a local shard's batch or bundle, which counts as in flight until the peer acknowledges it. */
export function sendToPeer({ link, shards }: PeerChannels, own: number, { shard, bytes }: Outgoing): void {
  const parts = shard === null ? partsOf(bytes) : [{ shard, size: bytes.length }];
  const receivers = parts.map((part) => ({ channel: shards.get(part.shard)?.get(own), size: part.size }));
  // The receiving shards have ended.
  if (receivers.every(({ channel }) => channel === undefined)) return;
  const head = frameHead(shard === null ? Frame.bundle : Frame.batch, 4, bytes.length);
  head.writeUInt16BE(own, head.length - 4);
  head.writeUInt16BE(shard ?? 0, head.length - 2);
  link.send(head, bytes, () => {
    for (const { channel, size } of receivers)
      if (channel !== undefined) Atomics.sub(channel.counts, 1 - channel.side, size);
    if (link.isFlushed) freeBuffer(bytes.buffer);
  });
}

/** Delivers the body of a {@link Frame.batch} to a local shard. */
export function receiveBatch({ shards }: PeerChannels, body: Buffer<ArrayBuffer>): void {
  const channel = shards.get(body.readUInt16BE(0))?.get(body.readUInt16BE(2));
  if (channel !== undefined) deliver(channel, new Uint8Array(body.buffer, 4));
}

/** Delivers the batches in the body of a {@link Frame.bundle} to the local shards, and frees the body. */
export function receiveBundle({ shards }: PeerChannels, body: Buffer<ArrayBuffer>): void {
  const channels = shards.get(body.readUInt16BE(0));
  const bundle = body.subarray(4);
  for (const part of partsOf(bundle)) {
    const channel = channels?.get(part.shard);
    if (channel !== undefined) deliver(channel, restoreBatch(bundle, part));
  }
  freeBuffer(body.buffer);
}

function deliver({ port, counts, side }: Channel, batch: Uint8Array<ArrayBuffer>): void {
  Atomics.add(counts, side, batch.byteLength);
  port.postMessage(batch, [batch.buffer]);
}
