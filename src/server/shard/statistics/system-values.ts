import { PacketType } from "../../../foundation/protocol/mod.ts";
import type { TenantReport } from "../../operations/mod.ts";
import type { BrokerGauges, BrokerStatistics } from "./broker-reading.ts";
import type { QueuedTotals } from "./queued-totals.ts";

type SystemGauge = "sessions" | "subscriptions" | "sharedSubscriptions" | "retainedMessages" | "retainedBytes";

/** The statistics behind the `$SYS/broker` topics. */
export interface SystemStats extends Pick<BrokerGauges, SystemGauge> {
  readonly statistics: BrokerStatistics;
  readonly queued: Pick<QueuedTotals, "messages" | "bytes">;
}

/** {@link SystemStats} with process statistics. */
export interface TimedStats extends SystemStats {
  /** Seconds since the broker started. */
  readonly uptime: number;
  /** Resident memory of the process, in bytes. */
  readonly memory: number;
}

/** One topic: its name below `$SYS/broker/`, and its value. */
export interface SystemValue {
  readonly topic: string;
  readonly read: (reading: TimedStats) => number | string;
}

/** A counter whose rates are published. */
export interface SystemLoad {
  readonly name: string;
  readonly read: (statistics: BrokerStatistics) => number;
}

const total = (counts: Float64Array): number => counts.reduce((sum, count) => sum + count, 0);
const publishes = (counts: Float64Array): number => counts[PacketType.publish] as number;

/** The topic names are Mosquitto's, so that existing tools work. */
export const systemValues: readonly SystemValue[] = [
  { topic: "uptime", read: ({ uptime }) => `${Math.floor(uptime)} seconds` },
  { topic: "clients/total", read: ({ sessions }) => sessions },
  { topic: "clients/connected", read: ({ statistics }) => statistics.clients },
  { topic: "clients/active", read: ({ statistics }) => statistics.clients },
  { topic: "clients/disconnected", read: ({ sessions, statistics }) => sessions - statistics.clients },
  { topic: "clients/inactive", read: ({ sessions, statistics }) => sessions - statistics.clients },
  { topic: "clients/expired", read: ({ statistics }) => statistics.sessionsExpired },
  { topic: "messages/received", read: ({ statistics }) => total(statistics.packetsReceived) },
  { topic: "messages/sent", read: ({ statistics }) => total(statistics.packetsSent) },
  { topic: "publish/messages/received", read: ({ statistics }) => publishes(statistics.packetsReceived) },
  { topic: "publish/messages/sent", read: ({ statistics }) => publishes(statistics.packetsSent) },
  { topic: "publish/messages/dropped", read: ({ statistics }) => total(statistics.messagesDropped) },
  { topic: "publish/bytes/received", read: ({ statistics }) => statistics.payloadBytesPublished },
  { topic: "publish/bytes/sent", read: ({ statistics }) => statistics.payloadBytesDelivered },
  // A message queued for several clients counts once for each.
  { topic: "messages/stored", read: ({ retainedMessages, queued }) => retainedMessages + queued.messages },
  { topic: "store/messages/count", read: ({ retainedMessages, queued }) => retainedMessages + queued.messages },
  { topic: "store/messages/bytes", read: ({ retainedBytes, queued }) => retainedBytes + queued.bytes },
  { topic: "bytes/received", read: ({ statistics }) => statistics.bytesReceived },
  { topic: "bytes/sent", read: ({ statistics }) => statistics.bytesSent },
  { topic: "subscriptions/count", read: ({ subscriptions }) => subscriptions },
  { topic: "shared_subscriptions/count", read: ({ sharedSubscriptions }) => sharedSubscriptions },
  { topic: "retained messages/count", read: ({ retainedMessages }) => retainedMessages },
  { topic: "heap/current", read: ({ memory }) => memory },
];

/** Published as `load/NAME/1min`, `5min` and `15min`: average rates per minute. */
export const systemLoads: readonly SystemLoad[] = [
  { name: "connections", read: ({ packetsReceived }) => packetsReceived[PacketType.connect] as number },
  { name: "sockets", read: ({ connectionsAccepted }) => connectionsAccepted },
  { name: "messages/received", read: ({ packetsReceived }) => total(packetsReceived) },
  { name: "messages/sent", read: ({ packetsSent }) => total(packetsSent) },
  { name: "publish/received", read: ({ packetsReceived }) => publishes(packetsReceived) },
  { name: "publish/sent", read: ({ packetsSent }) => publishes(packetsSent) },
  { name: "publish/dropped", read: ({ messagesDropped }) => total(messagesDropped) },
  { name: "bytes/received", read: ({ bytesReceived }) => bytesReceived },
  { name: "bytes/sent", read: ({ bytesSent }) => bytesSent },
];

/** The topics below `$SYS/broker/` in a tenant. They cover only the tenant's own clients and messages. */
export const tenantValues: readonly { readonly topic: string; readonly read: (report: TenantReport) => number }[] = [
  { topic: "clients/total", read: ({ sessions }) => sessions },
  { topic: "clients/connected", read: ({ clients }) => clients },
  { topic: "clients/disconnected", read: ({ sessions, clients }) => sessions - clients },
  { topic: "publish/messages/received", read: ({ messagesReceived }) => messagesReceived },
  { topic: "publish/messages/sent", read: ({ messagesSent }) => messagesSent },
  { topic: "publish/messages/dropped", read: ({ messagesDropped }) => messagesDropped },
  { topic: "publish/bytes/received", read: ({ payloadBytesReceived }) => payloadBytesReceived },
  { topic: "publish/bytes/sent", read: ({ payloadBytesSent }) => payloadBytesSent },
  { topic: "subscriptions/count", read: ({ subscriptions }) => subscriptions },
  { topic: "retained messages/count", read: ({ retainedMessages }) => retainedMessages },
];
