import type { Properties, Qos } from "../../foundation/protocol/mod.ts";

/** An input message for a dry run of rules. */
export interface TrialMessage {
  readonly topic: string;
  readonly payload: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  readonly properties: Readonly<Properties>;
  readonly clientId: string;
  /** Default: no tenant. */
  readonly tenant?: string | undefined;
  readonly userName: string | null;
  /** Arrival time, in milliseconds since 1970. */
  readonly at: number;
}
