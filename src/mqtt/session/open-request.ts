import type { ClientWriter } from "./client-writer.ts";
import type { QueueLimits } from "./settings.ts";
import type { ArmedWill } from "./will.ts";
import type { Permissions } from "../../security/authentication/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";

/** The session parameters of a CONNECT. */
export interface OpenRequest {
  readonly clientId: string;
  readonly cleanStart: boolean;
  readonly expirySeconds: number;
  readonly writer: ClientWriter;
  /** The client's permissions; null if unrestricted. */
  readonly permissions: Permissions | null;
  /** The authenticated user. Default: none. */
  readonly userName?: string | null;
  /** Defaults to the limits in the settings. */
  readonly queueLimits?: QueueLimits;
  readonly will: ArmedWill | null;
  /** See `Session.claimedAt`. Default: 0. */
  readonly claimedAt?: number;
  /** Absent or 0 if Keep Alive is disabled. */
  readonly keepAliveSeconds?: number;
  /** The result of `encodeLastConnection` for the new connection. A stored session has it after a crash. */
  readonly lastConnection?: string;
}

/** The session parameters of an in-process client. */
export interface LocalRequest {
  /** Must satisfy `isReservedClientId`. */
  readonly clientId: string;
  readonly writer: ClientWriter;
  readonly queueLimits: QueueLimits;
  /** True to reject publishers while the queue is full. By default, messages are dropped and counted. */
  readonly refusesWhenFull?: boolean;
  /** Returns true for messages that the client filters out, which never cause a rejection. */
  readonly filtersOut: (publication: Publication) => boolean;
  /** Message numbers of a new session start above this value. */
  readonly numberBase: number;
}
