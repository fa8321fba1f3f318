import assert from "node:assert/strict";
import * as packets from "../../../test/kit/packet-writer.ts";
import { prop } from "../../../test/kit/property-table.ts";
import { nextTurn, type Peer, SeededRandom } from "../../base/mod.ts";
import type { TopicFilter } from "../../protocol/mod.ts";
import { ManualJournal } from "../../store/fuzz/manual-journal.ts";
import { Channel, type ChannelOwner } from "../../transport/mod.ts";
import type { ListenerContext } from "../../connection/mod.ts";
import { StreamsLoader } from "../open-streams.ts";
import { MemoryBroker } from "./memory-broker.ts";

/** A channel that discards its output, so that only the broker is measured. */
class Sink extends Channel {
  readonly waitingBytes = 0;
  writtenBytes = 0;

  protected describePeer(): Peer {
    return { address: "sink", port: 0, proxy: null, tls: null, certificate: null, identity: null };
  }

  pause(): void {}
  resume(): void {}
  end(): void {}
  destroy(): void {}
  afterTurn(): void {}

  write(bytes: Buffer): boolean {
    this.writtenBytes += bytes.length;
    return true;
  }
}

/** The publishers and subscribers of a workload. */
export interface Flow {
  /** The corresponding workload of `npm run bench`. */
  readonly workload: string;
  readonly qos: 0 | 1;
  /** Default 1. */
  readonly publishers?: number;
  /** Default 1. */
  readonly subscribers?: number;
  /** Each publisher has its own topic and subscriber. Default: all share one topic. */
  readonly pairs?: boolean;
  /** MQTT 5.0 with a topic alias and two user properties. */
  readonly properties?: boolean;
  /** Enables tracing. The messages have no trace context, so none is traced. */
  readonly tracing?: boolean;
  /** All clients belong to one tenant. */
  readonly tenant?: boolean;
  /** The subscribers have stored sessions. */
  readonly persistent?: boolean;
  /** A stream stores the messages. */
  readonly stream?: boolean;
}

/** A PUBACK for every packet identifier, in order. */
const pubacks = Buffer.concat(Array.from({ length: 65_535 }, (_, index) => packets.puback(index + 1)));

/** Messages per read. It divides the 65,535 packet identifiers evenly. */
const messagesPerTurn = 255;

interface Client {
  readonly sink: Sink;
  readonly owner: ChannelOwner;
}

/** Drives publishers and subscribers turn by turn, without sockets, to measure the broker's cost per message. */
export class PublishFlow implements AsyncDisposable {
  /** Messages that subscribers get in a turn. */
  readonly deliveries: number;
  readonly #broker: MemoryBroker;
  readonly #flow: Flow;
  readonly #journal: ManualJournal | null;
  readonly #listener: ListenerContext;
  readonly #readers: Client[] = [];
  readonly #writers: ChannelOwner[] = [];
  readonly #reads: readonly Buffer[];
  /** Messages that each subscriber gets in a turn. */
  readonly #readEach: number;
  #acked = 0;
  #turns = 0;

  private constructor(flow: Flow) {
    this.#flow = flow;
    const journal = flow.persistent === true || flow.stream === true ? new ManualJournal() : null;
    this.#journal = journal;
    if (journal !== null) journal.sink.isAutomatic = true;
    const settings = { max_inflight_client: 65_535, max_inflight_server: 65_535 };
    this.#broker = new MemoryBroker(settings, journal === null ? {} : { journal });
    this.#listener = { ...this.#broker.context, ...(flow.tenant === true ? { tenant: "customer-1" } : {}) };
    const { publishers = 1, subscribers = 1, pairs = false } = flow;
    this.#readEach = messagesPerTurn / (pairs ? publishers : 1);
    this.deliveries = this.#readEach * subscribers;
    this.#reads = Array.from({ length: publishers }, (_, number) =>
      messagesOf(flow, topicOf(flow, number), messagesPerTurn / publishers),
    );
  }

  /** Connects and subscribes all clients. */
  static async open(flow: Flow): Promise<PublishFlow> {
    const made = new PublishFlow(flow);
    await made.#open();
    return made;
  }

  async #open(): Promise<void> {
    const { qos, publishers = 1, subscribers = 1, properties = false, tracing = false } = this.#flow;
    const version = properties ? 5 : 4;
    if (tracing) await this.#broker.actions.call("spans", null);
    if (this.#flow.stream === true) await this.#openStream();
    for (let number = 0; number < subscribers; number++) {
      const reader = await this.#connect(`reader ${number}`, version);
      const filters = [{ filter: topicOf(this.#flow, number), qos }];
      feed(reader.owner, packets.subscribe({ version, packetId: 1, filters }));
      this.#readers.push(reader);
    }
    for (let number = 0; number < publishers; number++) {
      this.#writers.push((await this.#connect(`publisher ${number}`, version)).owner);
    }
  }

  async #openStream(): Promise<void> {
    const limits = { messagesMax: null, bytesMax: null, ageSecondsMax: null };
    const definition = { kind: "stream", name: "history", filter: "a/#" as TopicFilter, ...limits } as const;
    this.#journal?.sink.destinations.push({ id: 1, definition, declaredBy: null });
    await new StreamsLoader(this.#broker.shard, new SeededRandom(1), { name: "", isHome: true }).open();
  }

  async #connect(clientId: string, version: 4 | 5): Promise<Client> {
    const sink = new Sink();
    const owner = this.#broker.shard.accept(sink, this.#listener) ?? assert.fail("refused");
    sink.owner = owner;
    const isStored = this.#flow.persistent === true && clientId.startsWith("reader");
    feed(owner, packets.connect({ version, clientId, keepAlive: 0, cleanStart: !isStored }));
    await (isStored ? this.#broker.settled() : nextTurn());
    return { sink, owner };
  }

  /** Lets each publisher send, and each subscriber get and acknowledge. */
  turn(): void {
    for (const [number, owner] of this.#writers.entries()) feed(owner, this.#reads[number] as Buffer);
    this.#broker.shard.turn.flush();
    this.#turns++;
    if (this.#flow.stream === true) {
      this.#journal?.commit();
      assert.ok(this.#journal?.sink.writing, "nothing was appended");
      // Skip the store, whose allocations are not the shard's.
      this.#journal.sink.writing = null;
      this.#journal.sink.listener.written();
    }
    if (this.#flow.qos === 0) return;
    const end = this.#acked + 4 * this.#readEach;
    for (const { owner } of this.#readers) owner.onBytes(pubacks, this.#acked, end);
    this.#acked = end % pubacks.length;
    if (this.#flow.persistent === true) this.#broker.shard.journal.commit();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { properties = false, pairs = false, publishers = 1 } = this.#flow;
    // A message with both alias and topic is forwarded without the alias.
    const read = (this.#reads[0] as Buffer).length - (properties ? 3 : 0);
    const delivered = this.#turns * read * (pairs ? 1 : publishers);
    for (const { sink } of this.#readers) assert.ok(sink.writtenBytes >= delivered, "not everything was delivered");
    await this.#broker[Symbol.asyncDispose]();
  }
}

function topicOf({ pairs = false }: Flow, number: number): string {
  return pairs ? `a/${10 + number}` : "a/b";
}

/** Returns the packets that one publisher sends in a turn. */
function messagesOf({ qos, properties = false }: Flow, topic: string, count: number): Buffer {
  const payload = Buffer.alloc(100, "x");
  const user = [
    [prop.userProperty, ["region", "eu-central"]],
    [prop.userProperty, ["unit", "celsius"]],
  ] as const;
  return Buffer.concat(
    Array.from({ length: count }, (_, index) =>
      packets.publish({
        version: properties ? 5 : 4,
        topic: properties && index > 0 ? "" : topic,
        payload,
        qos,
        ...(qos === 0 ? {} : { packetId: index + 1 }),
        ...(properties ? { properties: [[prop.topicAlias, 1], ...user] } : {}),
      }),
    ),
  );
}

function feed(owner: ChannelOwner, bytes: Buffer): void {
  owner.onBytes(bytes, 0, bytes.length);
}
