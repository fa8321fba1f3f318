import type { ClientWriter } from "../delivery/client-writer.ts";
import type { LossCause } from "../delivery/losses.ts";
import type { QueueLimits } from "../settings.ts";
import type { ArmedWill } from "../wills/will.ts";
import type { Permissions } from "../../../security/authentication/mod.ts";

/** A subscription of a session that its new client may not make. */
export interface DeniedFilter {
  /** As in SUBSCRIBE. */
  readonly filter: string;
  readonly reason: string;
  /** Present if the user is the same, so that the session stays without this subscription. */
  readonly withdrawal?: LossCause;
}

/** The session parameters of a CONNECT. */
export interface OpenRequest {
  readonly clientId: string;
  readonly cleanStart: boolean;
  /** Why the session is discarded, if the client has not asked for that. */
  readonly denied?: DeniedFilter | null;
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
