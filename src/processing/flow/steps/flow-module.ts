import type { Properties, Qos } from "../../../foundation/protocol/mod.ts";

/** An input message of a flow module. */
export interface FlowMessage {
  /** The message number, which is stable across retries. An output with this `id` derives from this message. */
  readonly id: number | bigint;
  /** Arrival time, in milliseconds since 1970. */
  readonly at: number;
  readonly topic: string;
  readonly payload: Buffer;
  readonly qos: Qos;
  readonly retain: boolean;
  readonly properties: Readonly<Properties>;
  /** The tenant of the message; absent if it has none. */
  readonly tenant?: string;
  /** Client identifier of the publisher; empty for the broker. */
  readonly publisherId: string;
  /** User name of the publisher; empty if it has none. Reading it throws if it was not recorded with the message. */
  readonly userName: string;
}

/** An output message of a flow module. Omitted fields are copied from the input message with the same `id`. */
export interface FlowOutput {
  readonly id?: number | bigint;
  readonly topic?: string;
  /** The tenant of a new message; default: none. Ignored for an output that derives from an input of the same call. */
  readonly tenant?: string;
  /** Strings and bytes are used unchanged; other values are serialized as JSON. */
  readonly payload?: unknown;
  readonly qos?: Qos;
  readonly retain?: boolean;
  readonly properties?: Readonly<Properties>;
}

/** A step of a flow that is written in TypeScript or JavaScript. */
export interface FlowModule {
  /**
   * Receives messages in order and returns the messages for the next step: the same objects, changed copies
   * (`{ ...message, payload }`) and new ones. It receives one message per call, unless the step is `batched` or the
   * module is too slow for that. If it throws, the message becomes a dead letter. If it throws on several messages,
   * they are passed again in smaller groups, and the log has a warning.
   */
  run(messages: readonly FlowMessage[]): readonly FlowOutput[] | Promise<readonly FlowOutput[]>;
  /** Returns the state for the next version of the module, as plain data. */
  handOver?(): unknown;
  /** Receives the previous version's state, before the first message. */
  takeOver?(state: unknown): void;
  close?(): void;
}
