import type { ExternalAccess } from "./authorizer.ts";
import type { Credential } from "./credential.ts";

/** An action that an {@link AclGrant} allows or denies. */
export type AclAction = "publish" | "subscribe" | "receive";

/** An access rule from a token claim, an HTTP authenticator or a hook. */
export interface AclGrant {
  readonly effect: "allow" | "deny";
  readonly actions: readonly AclAction[];
  /** Topic filters; `%c` stands for the client identifier and `%u` for the user name. Not yet checked for syntax. */
  readonly topics: readonly string[];
}

/** Per-client limits. Each limit that is present overrides the configured value. */
export interface ClientLimits {
  /** PUBLISH packets per second that are read from the client. */
  readonly messagesPerSecond?: number;
  /** Bytes per second that are read from the client. */
  readonly bytesPerSecond?: number;
  /** PUBLISH packets per second that are sent to the client. */
  readonly messagesOutPerSecond?: number;
  /** Bytes per second of PUBLISH packets that are sent to the client. */
  readonly bytesOutPerSecond?: number;
  /** Largest packet accepted from the client, in bytes. */
  readonly packetSizeMax?: number;
  readonly subscriptionsMax?: number;
  /** QoS 1 and 2 messages in flight in each direction. */
  readonly inflightMax?: number;
  /** Maximum number of queued messages. */
  readonly queuedMessagesMax?: number;
  /** Maximum size of the queued messages, in bytes. */
  readonly queuedBytesMax?: number;
  readonly topicLevelsMax?: number;
  /** Bytes of a topic name or filter. */
  readonly topicBytesMax?: number;
}

/** The identity of an authenticated client, valid until it disconnects or re-authenticates. */
export interface AuthenticationResult {
  /** The authenticated user name; null for an anonymous client. */
  readonly userName: string | null;
  /** The tenant that the client belongs to. A name that `isTenantName` rejects causes the client to be refused. */
  readonly tenant?: string;
  /** Groups that access rules can refer to. */
  readonly groups?: readonly string[];
  readonly limits?: ClientLimits;
  /** Rules for this client, evaluated in order before the configured rules. */
  readonly acl?: readonly AclGrant[];
  /** Set by authenticators whose database or service also decides what the client may do. */
  readonly externalAccess?: ExternalAccess;
  /** Set by Akasa's authenticators, so that the client can be checked again while it is connected. */
  readonly credential?: Credential;
  /**
   * Expiry of the credentials, in Unix milliseconds. The client is then disconnected unless it has re-authenticated.
   */
  readonly expiresAt?: number;
}

/** The identity of an anonymous client. */
export const nobody: AuthenticationResult = Object.freeze({ userName: null });
