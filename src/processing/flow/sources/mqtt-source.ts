// The source of a flow that has its own MQTT connection. Flows on a shared connection receive from their bridge.
import type { IPublishPacket } from "mqtt";
import { incomingPublication } from "../bridge/incoming-publication.ts";
import { NoConnack, openLink, sessionOptions } from "../bridge/mqtt-link.ts";
import { type MqttSettings, urlsOf } from "../bridge/mqtt-settings.ts";
import { isVendorFilter, remoteFilterMatches } from "../bridge/remote-filters.ts";
import { emptyRecord, RemoteSubscriptions } from "../bridge/remote-subscriptions.ts";
import { IncomingBatch, ReceivingLoop, type Source, type SourceOptions } from "./source.ts";

/** Subscribes to another broker with a persistent session, so that messages published during an outage arrive later. */
export function openMqttSource(options: SourceOptions<MqttSettings>): Source {
  const batch = new IncomingBatch();
  const subscriptions = new RemoteSubscriptions(options.record ?? { initial: emptyRecord, save: () => {} });
  /** The pending publish of the latest message, which may outlive its connection. */
  let taking: Promise<void> = Promise.resolve();
  const isWanted = matcherOf(options.topics);
  const take: TakePacket = (packet) => {
    if (isWanted(packet.topic)) return (taking = takePacket(packet, batch, options));
    options.onIgnored?.(packet.topic);
    return Promise.resolve();
  };
  return new ReceivingLoop(async (signal, onConnected) => {
    // The connection may drop while this broker is refusing a message. Wait before reconnecting, or each redelivery
    // would queue up here and be published again.
    await taking.catch(() => {});
    signal.throwIfAborted();
    return receive({ ...options, take, subscriptions }, signal, onConnected);
  }, options);
}

/**
 * Checks incoming topics against the current filters. The remote session may hold messages of a removed filter, or
 * subscriptions that an older release made and did not record.
 */
function matcherOf(topics: readonly string[]): (topic: string) => boolean {
  if (topics.some(isVendorFilter)) return () => true;
  return (topic) => topics.some((filter) => remoteFilterMatches(filter, topic));
}

/** If this rejects, the message is not acknowledged, and the remote broker redelivers it. */
type TakePacket = (packet: IPublishPacket) => Promise<void>;

interface ReceiveOptions extends Omit<SourceOptions<MqttSettings>, "take"> {
  readonly take: TakePacket;
  readonly subscriptions: RemoteSubscriptions;
}

async function receive(options: ReceiveOptions, signal: AbortSignal, onConnected: () => void): Promise<never> {
  const { flow, topics, qos, take, subscriptions } = options;
  const settings = options.settings();
  const link = await openLink({
    settings,
    url: urlsOf(settings)[0] ?? "",
    // The client identifier is stable, because it identifies the remote session.
    options: { clientId: `${settings.client_id ?? "akasa"}-${flow}`, ...sessionOptions(settings) },
    prepare: (client) => (client.handleMessage = (packet, done) => void acknowledgeAfter(take(packet), done)),
    signal,
  }).catch((error: unknown) => {
    if (error instanceof NoConnack) subscriptions.distrust();
    throw error;
  });
  try {
    subscriptions.begin(link);
    subscriptions.retryRejected();
    const errors = await subscriptions.update(
      {
        link,
        version: settings.version,
        sessions: [link.session],
        isPrivate: false,
        hasIdentifiers: false,
        request: (send) => link.whileOpen(signal, send),
        // The library reads the next packet only after a message is stored.
        stored: () => Promise.resolve(),
      },
      Array.from(new Set(topics), (filter) => ({ flow, filter, qos })),
    );
    if (errors.size > 0) throw new Error(errors.get(flow));
    onConnected();
    throw await link.lost;
  } finally {
    link.close();
  }
}

async function acknowledgeAfter(taking: Promise<void>, done: (error?: Error) => void): Promise<void> {
  try {
    await taking;
  } catch (error) {
    return done(error instanceof Error ? error : new Error(String(error)));
  }
  done();
}

async function takePacket(
  packet: IPublishPacket,
  batch: IncomingBatch,
  { clock, take }: SourceOptions<MqttSettings>,
): Promise<void> {
  const publication = incomingPublication(packet, "");
  if (publication === null) return;
  batch.add(publication, clock.wallTime());
  await take(batch.take());
}
