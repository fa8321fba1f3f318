import type { Peer } from "../../foundation/base/mod.ts";
import type { ProtocolVersion } from "../../foundation/protocol/mod.ts";

/**
 * Your own data about a client, from `accept({ data })`. Declare its fields with
 * `declare module "akasa" { interface ClientData { role: string } }`.
 */
export interface ClientData {}

/** A connected client. You may keep this object: it stays valid after the connection has ended. */
export interface Client {
  readonly id: string;
  /** The client's tenant; undefined if it has none. The identifier is unique only within the tenant. */
  readonly tenant?: string | undefined;
  /** The authenticated user name; null if there is none. */
  readonly userName: string | null;
  /** Groups reported by the authenticator. */
  readonly groups: readonly string[];
  /** The object that `authenticate` has passed to `accept`. Not enumerable, and absent on other threads. */
  readonly data?: ClientData | undefined;
  /** Name of the listener, such as `mqtt`. */
  readonly listener: string;
  /** Address, proxy, TLS details and certificate of the client. */
  readonly peer: Peer;
  /** Address of the client, such as `192.0.2.7:51234`, or `unix`. */
  readonly remoteAddress: string;
  /** 3 for MQTT 3.1, 4 for 3.1.1, 5 for 5.0. */
  readonly protocolVersion: ProtocolVersion;
}
