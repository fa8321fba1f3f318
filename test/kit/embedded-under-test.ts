import type { IClientOptions } from "mqtt";
import {
  type BrokerServices,
  type ConfigSettings,
  createBroker,
  type EmbeddedBroker,
  silentLogger,
} from "../../src/mod.ts";
import { MqttJs } from "../system/kit/mqttjs-client.ts";

export { MqttJs };

/** A started broker of `createBroker`, with its warnings and errors. */
export interface EmbeddedUnderTest extends AsyncDisposable {
  readonly broker: EmbeddedBroker;
  readonly logged: readonly string[];
  /** Connects MQTT.js to the first listener, by default with MQTT 5.0. The client ends with the broker. */
  connect(options?: IClientOptions): Promise<MqttJs>;
}

/** Starts a broker on a free port. */
export async function startEmbedded(
  services: BrokerServices = {},
  settings: ConfigSettings = {},
): Promise<EmbeddedUnderTest> {
  const logged: string[] = [];
  const log = (message: string): void => void logged.push(message);
  const logger = { ...silentLogger, warn: log, error: log };
  const stack = new AsyncDisposableStack();
  const broker = stack.use(
    createBroker({ listeners: { mqtt: { addr: "127.0.0.1:0" } }, ...settings }, { logger, ...services }),
  );
  await broker.start();
  const address = { host: "127.0.0.1", port: broker.listeners[0]?.port ?? 0 };
  return {
    broker,
    logged,
    connect: async (options) => stack.use(await MqttJs.connected(address, 5, options)),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
