import type { Qos } from "../../../foundation/protocol/mod.ts";

/** An input message of a WebAssembly module. */
export interface GuestMessage {
  /** The message number in a flow, otherwise 0. */
  readonly id: number;
  /** Arrival time, in milliseconds since 1970. */
  readonly at: number;
  readonly topic: string;
  /** The buffer that contains the payload from `payloadStart` to `payloadEnd`, which avoids allocating a view. */
  readonly payload: Buffer;
  readonly payloadStart: number;
  readonly payloadEnd: number;
  /** Encoded as in an MQTT 5.0 PUBLISH, without the length prefix. Empty if there are none. */
  readonly properties: Buffer;
  /** Client identifier; empty for the server. */
  readonly publisherId: string;
  readonly qos: Qos;
  readonly retain: boolean;
  /** Message Expiry Interval in seconds; -1: none. */
  readonly expirySeconds: number;
}

/** One output message of a module. A null field keeps the value of the source message. */
export interface GuestResult {
  /** Index of the input message, which several outputs may share; -1 for a new message. */
  readonly source: number;
  readonly kind: "unchanged" | "changed" | "refused";
  readonly qos: Qos;
  readonly retain: boolean;
  /** The reason code of a refusal; 0x80 or above. */
  readonly reasonCode: number;
  readonly topic: string | null;
  /** The buffer that contains the payload from `payloadStart` to `payloadEnd`. */
  readonly payload: Buffer | null;
  readonly payloadStart: number;
  readonly payloadEnd: number;
  readonly properties: Uint8Array | null;
}

/** Limits for a module's output. */
export interface OutputLimits {
  /** Maximum messages per call. */
  readonly messages: number;
  /** Maximum total size of their topics, payloads and properties. */
  readonly bytes: number;
  /** If true, payloads are not copied out of the module's memory, and are valid only until it runs again. */
  readonly inPlace?: boolean;
}
