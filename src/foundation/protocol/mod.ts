/** The vocabulary of MQTT: packets, properties, reason codes, topic names and filters. No bytes, no I/O. */
export type {
  AckPacket,
  AuthPacket,
  ConnackPacket,
  ConnectPacket,
  DisconnectPacket,
  Packet,
  PingPacket,
  PublishPacket,
  SubackPacket,
  SubscribeEntry,
  SubscribePacket,
  SubscriptionOptions,
  UnsubackPacket,
  UnsubscribePacket,
  Will,
} from "./packet.ts";
export { filterCovers } from "./filter-covers.ts";
export { noProperties, type Properties, type UserProperty } from "./properties.ts";
export { ProtocolError } from "./protocol-error.ts";
export {
  clientFields,
  inAllTenants,
  isQualified,
  localName,
  localNameStart,
  qualified,
  isStateTopic,
  spansTenants,
  stateTopicOf,
  tenantField,
  tenantOf,
} from "./qualified-name.ts";
export { isFailure, ReasonCode } from "./reason-code.ts";
export {
  type FilterTarget,
  filterText,
  routedTopicName,
  topicBytesMax,
  groupLimits,
  hasWildcard,
  isAnnouncement,
  isReservedTopic,
  type ClientEventName,
  clientEventNames,
  eventRouteOf,
  eventTopicOf,
  flowSubscriptionsOf,
  isEventRoute,
  isTopicFilter,
  isStoredTopicName,
  isTopicName,
  type Address,
  parseAddress,
  parseFilter,
  type TopicFilter,
  topicBytesMatch,
  topicMatches,
  type TopicName,
  topicName,
} from "./topic.ts";
export { packetTypeNames, PacketType, type ProtocolVersion, type Qos } from "./version.ts";
