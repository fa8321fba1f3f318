import type { ForwardedMessage, Publication, RetainedStore } from "../store/mod.ts";
import type { Announcements } from "./announcements.ts";
import type { DurableForwarding } from "./durable-forwarding.ts";
import type { Link } from "./link.ts";
import { type MeshClock, shardsMax } from "./mesh-clock.ts";
import { writeMessage } from "./message-record.ts";
import { Record } from "./record.ts";
import type { RetainedOrder } from "./retained-order.ts";
import type { RetainedRecord } from "./retained-record.ts";
import { deletionOf } from "./tell-retained.ts";

/** What {@link RetainedCopies} needs. */
export interface RetainedCopiesDependencies {
  readonly shard: number;
  readonly links: ReadonlyMap<number, Link>;
  readonly clock: MeshClock;
  readonly forwarding: DurableForwarding;
  readonly announcements: Pick<Announcements, "askPatiently">;
  readonly retained: RetainedStore;
  readonly order: RetainedOrder;
  readonly stored: RetainedRecord;
  readonly now: () => number;
}

/**
 * Brings changes of retained messages to the machines that have not heard of them when their shard dies.
 *
 * A change goes to the store, and to the other shards by the mesh. Between machines the first can be safe and
 * acknowledged while the second never arrives. So a shard leaves a copy in the store for its own place until all others
 * have answered. Its successor tells everybody of the copies that it finds, and who has missed a change takes it then,
 * unless the topic was changed elsewhere since.
 */
export class RetainedCopies {
  readonly #dependencies: RetainedCopiesDependencies;
  /** Numbers of this shard's copies that are safe, and for which no echo was asked yet. */
  #safe: number[] = [];
  #isAsking = false;
  /** The last moment that was heard of each crashed shard, until it is replaced. */
  readonly #heard = new Map<number, number>();

  constructor(dependencies: RetainedCopiesDependencies) {
    this.#dependencies = dependencies;
  }

  /** A copy comes out of the store: one of this shard, or of a predecessor. */
  take({ shardIndex, number, terms, publication }: ForwardedMessage): void {
    const { shard, clock, forwarding, retained, order, stored } = this.#dependencies;
    if (terms.readUInt32LE(8) === shard) {
      this.#safe.push(number);
      return;
    }
    forwarding.dropCopy(shardIndex, number);
    if (publication === null) return;
    const moment = terms.readDoubleLE(0);
    // Whatever is retained from now on is later, on each shard that is told.
    clock.saw(moment);
    const standing = retained.get(publication.topic.name);
    // The predecessor may have written it over a later one, and died before it wrote that again.
    if (standing !== null && order.momentOf(standing) > moment) stored.record(standing, order.momentOf(standing));
    this.#tellAll(Record.missed, publication, moment);
  }

  /** A successor tells of a copy that it has found. */
  told(change: Publication, moment: number): void {
    const { retained, order, stored } = this.#dependencies;
    const origin = moment % shardsMax;
    const heard = this.#heard.get(origin);
    // This shard has come after that one had crashed, perhaps in another life of the cluster, with other moments.
    if (heard === undefined) return;
    const { name } = change.topic;
    const last = order.lastChange(name);
    if (moment > heard && last > heard && last % shardsMax !== origin) {
      // Moments do not tell which of the two was first, and this one may have been made long after the crash.
      stored.record(retained.get(name) ?? deletionOf(name), last);
      return;
    }
    if (moment > heard && order.apply(change, moment, false)) stored.record(change, moment);
    // For the successor, and any other shard that lacks it.
    if (order.lastChange(name) === moment) this.#tellAll(Record.stands, change, moment);
  }

  /** Another shard has such a change. This one may have recorded its own instead, which the store must not keep. */
  stands(change: Publication, moment: number): void {
    const { order, stored } = this.#dependencies;
    order.apply(change, moment, false);
    // It may have come before, among what a new shard is told, which nobody records.
    if (order.lastChange(change.topic.name) === moment) stored.lost(change, moment);
  }

  /** A shard has crashed. */
  gone({ shard, heard }: Link): void {
    this.#heard.set(shard, heard);
  }

  /** Its successor has told all that it has found. */
  replaced(shard: number): void {
    this.#heard.delete(shard);
  }

  /** Removes the copies of changes behind which all others have answered. */
  onTick(): void {
    if (!this.#isAsking && this.#safe.length > 0) void this.#dropWhenHeard();
  }

  async #dropWhenHeard(): Promise<void> {
    const { shard, forwarding, announcements } = this.#dependencies;
    const numbers = this.#safe;
    this.#safe = [];
    this.#isAsking = true;
    await announcements.askPatiently();
    this.#isAsking = false;
    for (const number of numbers) forwarding.dropCopy(forwarding.shardIndexOf(shard), number);
  }

  #tellAll(record: Record, change: Publication, moment: number): void {
    const { links, now } = this.#dependencies;
    for (const link of links.values()) {
      const writer = link.begin(record);
      writer.number(moment);
      writeMessage(writer, change, now());
    }
  }
}
