import type { Timer } from "../../foundation/base/mod.ts";
import { PendingCalls } from "../../foundation/async/mod.ts";
import type { BatchReader } from "./link/batch-reader.ts";
import type { Link } from "./link/link.ts";
import { Record } from "./link/record.ts";

/** Dependencies of {@link Calls}. */
export interface CallsDependencies {
  readonly links: ReadonlyMap<number, Link>;
  /** Calls `run` once after a delay. */
  readonly after: (milliseconds: number, run: () => void) => Timer;
}

/** Default timeout of a request. */
const answerMilliseconds = 1000;

/** Request/response calls between shards, for operations such as listing or disconnecting clients. */
export class Calls {
  /** Handles requests from other shards. Set by the broker. */
  onQuestion: (question: Uint8Array) => Promise<Uint8Array> = () =>
    Promise.reject(new Error("the broker has not started yet"));
  readonly #dependencies: CallsDependencies;
  readonly #pending = new PendingCalls<Uint8Array | null>();

  constructor(dependencies: CallsDependencies) {
    this.#dependencies = dependencies;
  }

  /** The other shards. */
  get shards(): readonly number[] {
    return [...this.#dependencies.links.keys()];
  }

  /** Sends a request to a shard. Resolves with null if the shard has ended or the request times out. */
  ask(shard: number, question: Uint8Array, milliseconds: number = answerMilliseconds): Promise<Uint8Array | null> {
    const link = this.#dependencies.links.get(shard);
    if (link === undefined) return Promise.resolve(null);
    const send = (id: number): void => {
      const writer = link.begin(Record.question);
      writer.word(id);
      writer.data(question);
    };
    return this.#pending.call(send, { peer: shard, timeout: { clock: this.#dependencies, milliseconds, reply: null } });
  }

  /** Handles a request from another shard. */
  asked(link: Link, reader: BatchReader): void {
    const number = reader.word();
    void this.onQuestion(Buffer.from(reader.data())).then((answer) => {
      // The shard may have ended in the meantime.
      if (this.#dependencies.links.get(link.shard) !== link) return;
      const writer = link.begin(Record.reply);
      writer.word(number);
      writer.data(answer);
    });
  }

  /** Handles a response from another shard. */
  answered(reader: BatchReader): void {
    const number = reader.word();
    this.#pending.resolve(number, Buffer.from(reader.data()));
  }

  /** Resolves all pending requests to an ended shard with null. */
  gone(shard: number): void {
    this.#pending.resolveAll(null, shard);
  }
}
