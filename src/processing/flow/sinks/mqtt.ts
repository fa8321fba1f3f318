import { randomToken, systemClock } from "../../../foundation/base/mod.ts";
import type { Bridge } from "../bridge/bridge.ts";
import { type MqttLink, openLink } from "../bridge/mqtt-link.ts";
import { mqttKeys, type MqttSettings, mqttSettingsProblem, urlsOf } from "../bridge/mqtt-settings.ts";
import { type OpenOutlet, ownOutlet } from "../bridge/outlet.ts";
import { testBridge } from "../bridge/test-bridge.ts";
import { hopKeys } from "./hops.ts";
import { MqttDriver, type MqttTarget } from "./mqtt-driver.ts";
import { expressionKey, type SinkOf } from "../../sink/mod.ts";

/** The settings of a connection, and the service that the flow thread adds for a shared connection. */
export interface MqttSinkSettings extends MqttSettings {
  /** Returns the running bridge. Absent if each flow has its own connection. */
  readonly bridge?: (settings: MqttSettings) => Bridge;
}

/** The sink that publishes to another MQTT broker. */
export const mqtt: SinkOf<MqttSinkSettings, MqttTarget> = {
  connectionKeys: mqttKeys,
  connectionProblem: mqttSettingsProblem,
  targetKeys: {
    topic: { ...expressionKey, default: "topic", description: "Topic on the remote broker." },
    payload: {
      type: ["string", "number", "boolean", "null"],
      expects: "an expression, or null",
      default: null,
      description: "Payload. null: the output of the last step.",
    },
    qos: { enum: [0, 1, 2], default: 1, description: "QoS on the remote broker. 0 may lose messages." },
    ...hopKeys,
  },
  expressions: ({ topic, payload }) => (payload === null ? { topic } : { topic, payload }),
  async open({ connection, flow, target, signal }) {
    const common = { target, inflightMax: connection.max_inflight };
    const bridge = connection.bridge?.(connection);
    if (bridge !== undefined) {
      const { publisherId: skippedPublisher } = bridge;
      return new MqttDriver(await bridge.open(signal), {
        ...common,
        skippedPublisher,
        runProbe: (probe) => bridge.probe(probe),
      });
    }
    const open: OpenOutlet = async (until) => ownOutlet(await connectClean(connection, flow, until));
    return new MqttDriver(await open(signal), { ...common, skippedPublisher: null, runProbe: (probe) => probe(open) });
  },
  async test({ connection, signal }) {
    if (connection.remote_client_id === null) (await connectClean(connection, "test", signal)).close();
    else await testBridge(connection, systemClock, signal);
  },
};

/** Opens a connection with a clean session and a random identifier. `signal` closes it. */
function connectClean(settings: MqttSettings, name: string, signal: AbortSignal): Promise<MqttLink> {
  // Two connections with the same identifier would disconnect each other forever, and process ids repeat in containers.
  const prefix = `${settings.client_id ?? "akasa"}-${name}`;
  // MQTT 3.1 allows 23 characters.
  const clientId =
    settings.version === 3 ? `${prefix.slice(0, 12)}-${randomToken().slice(0, 10)}` : `${prefix}-${randomToken()}`;
  return openLink({ settings, url: urlsOf(settings)[0] ?? "", options: { clientId, clean: true }, signal });
}
