import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { DurableCluster } from "../../fixtures/shard/durable-cluster.ts";
import { MemoryClient } from "../../fixtures/shard/memory-client.ts";
import type { Packet } from "../../../src/foundation/protocol/mod.ts";
import { testFolder } from "../../fixtures/store/journal-kind.ts";
import { NotingSubscriber, NumberedPublisher, type Wire } from "./crash-clients.ts";
import type { PacketHandler } from "./wire-client.ts";

const shards = 3;

/** Passes of the loop in which clients come and go before a shard crashes, at most. */
const passesMax = 300;

/** Milliseconds in which everything must have settled, on a machine that is busy with other things. */
const patience = 30_000;

/** A connection to one shard, without sockets. */
class MemoryWire extends MemoryClient implements Wire {
  readonly shard: number;
  readonly #handler: PacketHandler;
  #open = true;

  constructor(cluster: DurableCluster, shard: number, handler: PacketHandler) {
    super(cluster.stream(shard).peer);
    this.shard = shard;
    this.#handler = handler;
    this.peer.onClosed = () => this.#lose();
  }

  override onFrame(first: number, bytes: Buffer, start: number, end: number): boolean {
    super.onFrame(first, bytes, start, end);
    for (const packet of this.take()) if (this.#open) this.#handler.onPacket(packet);
    return true;
  }

  override send(...packets: readonly Packet[]): void {
    if (this.#open) super.send(...packets);
  }

  cut(): void {
    if (this.#open) this.peer.destroy();
    this.#lose();
  }

  #lose(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#handler.onLost();
  }
}

class History {
  readonly #cluster: DurableCluster;
  readonly #random: SeededRandom;
  readonly #publishers: readonly NumberedPublisher[] = ["p1", "p2"].map((id) => new NumberedPublisher(id));
  readonly #subscribers: readonly NotingSubscriber[] = [
    new NotingSubscriber("s-wide", 100),
    new NotingSubscriber("s-narrow", 2),
  ];

  readonly #clients: readonly (NumberedPublisher | NotingSubscriber)[] = [...this.#publishers, ...this.#subscribers];
  /** The last connection of each client. */
  readonly #wires = new Map<string, MemoryWire>();

  constructor(cluster: DurableCluster, seed: number) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed);
    for (const client of this.#clients) {
      client.dial = (shard, handler) => {
        const wire = new MemoryWire(cluster, shard, handler);
        this.#wires.set(client.clientId, wire);
        return wire;
      };
    }
  }

  /** Clients go from shard to shard faster than their sessions can follow, until one or two shards crash. */
  async crash(): Promise<void> {
    await this.#until(() => this.#subscribers.every(({ subscribed }) => subscribed), "nobody could subscribe");
    for (let passes = this.#random.below(passesMax); passes > 0; passes--) {
      for (const publisher of this.#publishers) if (this.#random.below(4) === 0) publisher.publish();
      const client = this.#clients[this.#random.below(this.#clients.length)] as NumberedPublisher | NotingSubscriber;
      const chance = this.#random.below(12);
      if (chance < 2) client.cut();
      if (chance > 0 && chance < 4 && !client.connected) this.#connect(client);
      await this.#cluster.pass();
    }
    const crashing = this.#random.below(2) === 0 ? [0] : this.#random.below(2) === 0 ? [0, 1] : [1, 0];
    for (const shard of crashing) {
      this.#cluster.crash(shard);
      for (const wire of this.#wires.values()) if (wire.shard === shard) wire.cut();
      for (let passes = this.#random.below(40); passes > 0; passes--) await this.#cluster.pass();
    }
    for (let left = crashing.length; left > 0; left--) await this.#cluster.replace();
  }

  /** All clients have their sessions, and the subscribers get every acknowledged message in order. */
  async check(): Promise<void> {
    await this.#until(() => this.#clients.every(({ online }) => online), "clients wait for their sessions");
    await this.#until(() => this.#publishers.every(({ open }) => open === 0), "publishers wait for acknowledgements");
    const wanted = this.#publishers.map((publisher) => {
      const first = publisher.sent + 1;
      publisher.publish();
      return Array.from({ length: publisher.sent + 1 - first }, (_, index) => first + index);
    });
    const newOf = ({ received }: NotingSubscriber): number[][] =>
      this.#publishers.map(({ clientId }, index) => {
        const all = [1, 2].flatMap((qos) => received.get(`t/${clientId}/${qos}`) ?? []);
        return all.filter((number) => number >= (wanted[index]?.[0] ?? Infinity)).toSorted((a, b) => a - b);
      });
    const isThere = (each: NotingSubscriber): boolean => newOf(each).flat().length >= wanted.flat().length;
    await this.#until(() => this.#subscribers.every(isThere), "subscribers miss messages");
    for (const subscriber of this.#subscribers) assert.deepEqual(newOf(subscriber), wanted, subscriber.clientId);
    for (const [topic, acknowledged] of this.#publishers.flatMap(({ taken }) => [...taken])) {
      for (const { clientId, received } of this.#subscribers) {
        // QoS 1 allows duplicates.
        const numbers = topic.endsWith("/2") ? received.get(topic) : [...new Set(received.get(topic))];
        assert.deepEqual(numbers?.slice(0, acknowledged.length), acknowledged, `${topic} at ${clientId}`);
      }
    }
  }

  #connect(client: NumberedPublisher | NotingSubscriber): void {
    const running = this.#cluster.shards.map((_, shard) => shard).filter((shard) => !this.#cluster.hasCrashed(shard));
    client.connect(running[this.#random.below(running.length)] as number);
  }

  async #until(done: () => boolean, otherwise: string): Promise<void> {
    const end = performance.now() + patience;
    while (!done()) {
      for (const client of this.#clients) if (!client.connected) this.#connect(client);
      if (performance.now() > end) {
        const clients = this.#clients.map(({ clientId, online }) => `${clientId} ${online ? "online" : "waits"}`);
        assert.fail(`${otherwise}: ${clients.join(", ")}`);
      }
      await this.#cluster.pass();
      // The rest of a replaced connection's input ends after a quiet time. Nothing else may need a timer.
      const { shards: all, clock } = this.#cluster;
      if (all.some(({ context }, shard) => !this.#cluster.hasCrashed(shard) && context.departed.size > 0))
        clock.advance(1);
    }
  }
}

/** One or two shards crash while sessions move: no session and no acknowledged message is lost. */
export async function runMovingHistory(seed: number): Promise<void> {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ folder: folder.path, shards, seed });
  const history = new History(cluster, seed);
  await history.crash();
  await history.check();
}

/** `node test/sim/crash/moving-history.ts [--runs 500] [--seed 1]`: as long as one likes. */
if (import.meta.main) {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ options: { runs: { ...text, default: "100" }, seed: { ...text, default: "1" } } });
  const first = Number(values.seed);
  for (let seed = first; seed < first + Number(values.runs); seed++) {
    await runMovingHistory(seed).catch((error: unknown) => {
      throw new Error(`--seed ${seed}`, { cause: error });
    });
  }
  process.stdout.write(`${values.runs} histories went well\n`);
}
