import type { Rates } from "../../admission/mod.ts";
import type { ClientLimits as OwnLimits } from "../../../security/authentication/mod.ts";
import type { Qos } from "../../../foundation/protocol/mod.ts";

/**
 * The limits that CONNACK announces to an MQTT 5.0 client (section 3.2.2.3). They apply until the connection ends, even
 * if the configuration changes, because the protocol cannot update them.
 */
export interface AnnouncedLimits {
  /** Largest packet accepted, in bytes. */
  readonly packetSizeMax: number;
  /** Maximum number of unacknowledged QoS 1 and 2 messages from the client. */
  readonly receiveMaximum: number;
  readonly maximumQos: Qos;
  readonly retainAvailable: boolean;
  readonly wildcardSubscriptionAvailable: boolean;
  readonly subscriptionIdentifierAvailable: boolean;
  readonly sharedSubscriptionAvailable: boolean;
  readonly topicAliasMaximum: number;
}

/** The limits of one client. Clients of a listener share one object unless authentication overrides a limit. */
export interface ClientLimits extends AnnouncedLimits {
  /** Timeout for CONNECT and authentication. */
  readonly connectTimeoutMilliseconds: number;
  /** Maximum QoS 1 and 2 messages in flight to a client that sets no Receive Maximum. */
  readonly sendQuota: number;
  /** Upper bound for the client's own Receive Maximum. */
  readonly sendQuotaMax: number;
  /** Maximum QoS 2 messages in flight to a 3.1 or 3.1.1 client. */
  readonly qos2Quota: number;
  readonly subscriptionsMax: number;
  readonly topicLevelsMax: number;
  /** Maximum length of a topic name or filter. */
  readonly topicBytesMax: number;
  readonly queuedMessagesMax: number;
  /** Additional messages that may be queued in the store. */
  readonly storedMessagesMax: number;
  readonly queuedBytesMax: number;
  /** Average per-second limits for this client. */
  readonly rates: Rates;
  /** Limits shared by all clients of the same user. */
  readonly userRates: Rates;
  /** Limits shared by all clients of a group, by group name. Authentication assigns the groups. */
  readonly groupRates: ReadonlyMap<string, Rates>;
  readonly listenerRates: Rates;
  /** Limits shared by all clients of a tenant, by tenant name, and the limits of each tenant that is not listed. */
  readonly tenantRates: ReadonlyMap<string, Rates>;
  readonly otherTenantRates: Rates;
}

/** Returns the subset of a client's limits that CONNACK announces. */
export function announcedOf(limits: AnnouncedLimits): AnnouncedLimits {
  return {
    packetSizeMax: limits.packetSizeMax,
    receiveMaximum: limits.receiveMaximum,
    maximumQos: limits.maximumQos,
    retainAvailable: limits.retainAvailable,
    wildcardSubscriptionAvailable: limits.wildcardSubscriptionAvailable,
    subscriptionIdentifierAvailable: limits.subscriptionIdentifierAvailable,
    sharedSubscriptionAvailable: limits.sharedSubscriptionAvailable,
    topicAliasMaximum: limits.topicAliasMaximum,
  };
}

/** Returns `limits` with the announced values from `before`. Reuses a shared object if it has the same values. */
export function keepAnnounced(limits: ClientLimits, before: ClientLimits): ClientLimits {
  const next: ClientLimits = { ...limits, ...announcedOf(before) };
  const names = Object.keys(next) as (keyof ClientLimits)[];
  return [before, limits].find((known) => names.every((name) => known[name] === next[name])) ?? next;
}

/** Applies the overrides that authentication returned for a client. */
export function withLimits(limits: ClientLimits, own: OwnLimits | undefined): ClientLimits {
  if (own === undefined) return limits;
  const inflightMax = announceable(own.inflightMax, 0xffff);
  return {
    ...limits,
    packetSizeMax: announceable(own.packetSizeMax, 0xffff_ffff) ?? limits.packetSizeMax,
    receiveMaximum: inflightMax ?? limits.receiveMaximum,
    sendQuota: Math.min(inflightMax ?? Infinity, limits.sendQuota),
    sendQuotaMax: inflightMax ?? limits.sendQuotaMax,
    subscriptionsMax: own.subscriptionsMax ?? limits.subscriptionsMax,
    topicLevelsMax: own.topicLevelsMax ?? limits.topicLevelsMax,
    topicBytesMax: own.topicBytesMax ?? limits.topicBytesMax,
    queuedMessagesMax: own.queuedMessagesMax ?? limits.queuedMessagesMax,
    // A per-client override limits the whole queue, including the stored part.
    storedMessagesMax: own.queuedMessagesMax === undefined ? limits.storedMessagesMax : 0,
    queuedBytesMax: own.queuedBytesMax ?? limits.queuedBytesMax,
    rates: {
      messagesIn: own.messagesPerSecond ?? limits.rates.messagesIn,
      bytesIn: own.bytesPerSecond ?? limits.rates.bytesIn,
      messagesOut: own.messagesOutPerSecond ?? limits.rates.messagesOut,
      bytesOut: own.bytesOutPerSecond ?? limits.rates.bytesOut,
    },
  };
}

/**
 * A limit from a token, an HTTP authenticator or a hook as an integer from 1 to `max`. Returns undefined for a smaller
 * value: a Receive Maximum or Maximum Packet Size of 0 is a protocol error (sections 3.2.2.3.3 and 3.2.2.3.6).
 */
function announceable(limit: number | undefined, max: number): number | undefined {
  return limit !== undefined && limit >= 1 ? Math.min(Math.floor(limit), max) : undefined;
}
