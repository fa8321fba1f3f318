import type { Qos } from "../../foundation/protocol/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { Delayed, HookMessage } from "../hooks/mod.ts";
import type { Topic } from "../router/mod.ts";
import type { Connection } from "./connection.ts";

/** A PUBLISH between its gates; see `publish-gates.ts`. A shard reuses one object, and copies it for a wait. */
export class Passage {
  qos: Qos = 0;
  packetId = 0;
  /** The index of the current gate. */
  gate = 0;
  /** The message as it was received. Invalid once there is a {@link message}. */
  publication: Publication;
  /** The topic to publish to, which hooks may change. */
  topic: Topic;
  /** Null unless hooks have seen the message. */
  message: HookMessage | null = null;
  delay: Delayed | null = null;

  constructor(publication: Publication, topic: Topic) {
    this.publication = publication;
    this.topic = topic;
  }

  /** Returns a copy that owns its bytes. */
  keep(): Passage {
    if (this.message === null) this.publication = this.publication.keep();
    else this.message.keep();
    return Object.assign(new Passage(this.publication, this.topic), this);
  }
}

/**
 * * `pass`: the message continues to the next gate.
 * * `disarm`: like `pass`, and the connection's later messages skip this gate until the gates are armed again.
 * * `end`: the message has been handled.
 * * A promise: the message waits, and then passes, or meets the gate to which the promise resolves.
 */
export type GateResult = "pass" | "disarm" | "end" | Promise<Gate | void>;

/** Checks a PUBLISH. A gate must not keep the passage. */
export type Gate = (connection: Connection, passage: Passage) => GateResult;
