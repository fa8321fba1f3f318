import { checkNames, type Client, type HookBroker, type Hooks, numberOption } from "../../mqtt/hooks/mod.ts";

/** Options of {@link presence}. */
export interface PresenceOptions {
  /** QoS of the presence messages. Default: 0. */
  readonly qos?: 0 | 1 | 2;
}

/**
 * Publishes JSON events to `$SYS/brokers/NODE/clients/ID/connected` and `.../disconnected`: one pair per connection, in
 * that order, even on a session takeover. ID is the client identifier, with `/`, `+`, `#` and `%` percent-encoded.
 */
export function presence(options: PresenceOptions = {}): Hooks {
  checkNames(options, ["qos"]);
  const qos = numberOption("qos", options.qos, [0, 2], 0) as 0 | 1 | 2;
  const publishEvent = (broker: HookBroker, client: Client, event: string, more: object): void => {
    const topic = `$SYS/brokers/${broker.nodeId}/clients/${levelOf(client.id)}/${event}`;
    const { id: clientId, userName, remoteAddress, protocolVersion, listener } = client;
    const at = broker.clock.wallTime();
    const payload = JSON.stringify({ clientId, userName, remoteAddress, protocolVersion, listener, at, ...more });
    void broker.publish({ topic, payload, qos });
  };
  return {
    afterConnect({ client, sessionPresent }, broker) {
      publishEvent(broker, client, "connected", { sessionPresent });
    },
    disconnected({ client, reasonCode, reason, takenOver }, broker) {
      publishEvent(broker, client, "disconnected", { reasonCode, reason, takenOver });
    },
  };
}

function levelOf(clientId: string): string {
  return clientId.replaceAll(/[/+#%]/gu, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}
