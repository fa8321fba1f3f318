import type { BatchReader } from "./link/batch-reader.ts";
import type { Link } from "./link/link.ts";
import { Record } from "./link/record.ts";

/** Receives limit updates from other shards. */
export interface LimitReceiver {
  /** Another shard has reported a value. */
  received(from: number, kind: number, name: string, value: number): void;
  /** A shard has joined and needs all current values. */
  joined(): void;
  /** A shard has ended, so its values no longer count. */
  gone(shard: number): void;
}

/** Exchanges the per-shard values that count toward broker-wide limits. */
export class LimitUpdates {
  /** Null until the shard tracks limits. */
  receiver: LimitReceiver | null = null;
  readonly #links: ReadonlyMap<number, Link>;

  constructor(links: ReadonlyMap<number, Link>) {
    this.#links = links;
  }

  /** Broadcasts a value. @param kind below 256. The caller defines the meaning of `kind` and `name`. */
  broadcast(kind: number, name: string, value: number): void {
    for (const link of this.#links.values()) {
      const writer = link.begin(Record.limitUpdates);
      writer.byte(kind);
      // A prefixed user name can exceed the length of an MQTT string.
      writer.data(Buffer.from(name));
      writer.number(value);
    }
  }

  /** Handles an update from another shard. */
  receive(link: Link, reader: BatchReader): void {
    const kind = reader.byte();
    const name = reader.data().toString();
    const value = reader.number();
    this.receiver?.received(link.shard, kind, name, value);
  }
}
