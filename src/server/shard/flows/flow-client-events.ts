// Turns connects, disconnects and subscription changes into messages for flows. An event is created only while a flow
// on any shard subscribes to it.
import {
  type ClientEvents,
  type Connection,
  type ConnectionDependencies,
  type ConnectionEnd,
  disconnectCauseOf,
} from "../../../mqtt/connection/mod.ts";
import {
  type ClientEventName,
  clientEventNames,
  clientFields,
  eventRouteOf,
} from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../../mqtt/router/mod.ts";
import type { Session } from "../../../mqtt/session/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";

const routes = new Map(clientEventNames.map((event) => [event, eventRouteOf(event)]));
const noProperties = Buffer.alloc(0);

type Dependencies = Pick<ConnectionDependencies, "router" | "dispatcher" | "loop">;

/** Queues the client events of one shard for the flows. */
export class FlowClientEvents implements ClientEvents {
  readonly #dependencies: Dependencies;
  readonly #node: string;

  constructor(dependencies: Dependencies, node: string) {
    this.#dependencies = dependencies;
    this.#node = node;
  }

  connected(connection: Connection, session: Session, start: Parameters<ClientEvents["connected"]>[2]): void {
    this.#publish("client_connected", connection, session, start);
  }

  disconnected(connection: Connection, session: Session, end: ConnectionEnd): void {
    const { reasonCode, reason = "", takenOverBy } = end;
    this.#publish("client_disconnected", connection, session, {
      disconnectedAt: Math.floor(this.#dependencies.loop.wallTime()),
      reason: disconnectCauseOf(end),
      reasonCode,
      reasonText: reason,
      nextCleanStart: takenOverBy?.cleanStart ?? null,
    });
  }

  subscribed(connection: Connection, filter: string, qos: number): void {
    this.#publish("session_subscribed", connection, connection.session, { filter, qos });
  }

  unsubscribed(connection: Connection, filter: string): void {
    this.#publish("session_unsubscribed", connection, connection.session, { filter });
  }

  /** Returns the topic under which the event is routed, or null if no flow subscribes to it. */
  #wanted(event: ClientEventName): Topic | null {
    const { router } = this.#dependencies;
    const topic = router.topics.findName(routes.get(event) ?? eventRouteOf(event));
    const { direct, remote } = router.route(topic);
    return direct.length === 0 && remote === null ? null : topic;
  }

  #publish(event: ClientEventName, connection: Connection, session: Session | null, fields: object): void {
    const topic = this.#wanted(event);
    if (topic === null || session === null) return;
    const { dispatcher, loop } = this.#dependencies;
    const { clientId } = session;
    const userName = connection.identity.userName ?? "";
    const payload = JSON.stringify({
      event,
      ...clientFields(clientId),
      userName,
      address: connection.channel.remoteAddress,
      listener: connection.listener.name,
      protocolVersion: connection.version,
      // The timeout is 1.5 times the Keep Alive [MQTT-3.1.2-22].
      keepAliveSeconds: connection.keepAliveTimeoutMilliseconds / 1500,
      sessionExpirySeconds: session.expirySeconds,
      node: this.#node,
      connectedAt: connection.connectedAt,
      ...fields,
    });
    // A lost connection does not start the turn that commits the event.
    loop.wake();
    const head = { qos: 1, retain: false, messageExpiryInterval: -1, receivedAt: loop.now() } as const;
    const body = { topic, payload: Buffer.from(payload), properties: noProperties };
    dispatcher.publishEvent(new Publication({ ...head, ...body, publisherId: clientId, userName }), topic);
  }
}
