import type { Qos } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Delayed, HookMessage } from "../../hooks/mod.ts";
import type { Topic } from "../../router/mod.ts";
import type { Connection } from "../connection.ts";

/** A PUBLISH between its gates; see `publish-gates.ts`. A shard reuses one object, and copies it for a wait. */
export interface Passage {
  qos: Qos;
  packetId: number;
  /** The index of the current gate. */
  gate: number;
  /** The message as it was received. Invalid once there is a {@link message}. */
  publication: Publication;
  /** The topic to publish to, which hooks may change. */
  topic: Topic;
  /** Null unless hooks have seen the message. */
  message: HookMessage | null;
  delay: Delayed | null;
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
