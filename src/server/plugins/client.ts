import type { MessagePort } from "node:worker_threads";
import { MqttClient } from "mqtt";
import { guardCallback } from "../../foundation/base/mod.ts";
import { isTopicName, type Qos } from "../../foundation/protocol/mod.ts";
import { portStream } from "../../network/transport/mod.ts";

/** A message from or to an in-process client. */
export interface PluginMessage<Payload = Buffer | string> {
  readonly topic: string;
  readonly payload: Payload;
  /** Default: 1, so that the publisher learns of a refusal. */
  readonly qos?: Qos;
  readonly retain?: boolean;
}

/** The CONNECT of an in-process client. Its session ends with the connection. */
export interface PluginClientOptions {
  /** Default: the broker assigns an identifier. */
  readonly clientId?: string | undefined;
  readonly userName?: string | undefined;
  readonly password?: string | undefined;
  /** The IP address of the device that the client represents, for bans, access rules and per-address limits. */
  readonly address?: string | undefined;
  /** Receives the messages of the client's subscriptions, in order. A returned promise does not delay the next. */
  readonly onMessage?: (message: Required<PluginMessage<Buffer>>) => void | Promise<void>;
}

/** An in-process MQTT client. Its methods reject if the broker refuses the request or closes the connection. */
export interface PluginClient {
  publish(message: PluginMessage): Promise<void>;
  /** Subscribes with QoS 1. */
  subscribe(filter: string): Promise<void>;
  unsubscribe(filter: string): Promise<void>;
  /** Disconnects after the pending acknowledgements. */
  close(): Promise<void>;
  /** Resolves when the connection has ended for any reason. The client does not reconnect. */
  readonly closed: Promise<void>;
}

/** Connects MQTT.js to the shard at the other end of `port`. @param onError receives the errors of `onMessage` */
export async function connectClient(
  port: MessagePort,
  { clientId = "", userName, password, onMessage }: PluginClientOptions,
  onError: (error: unknown) => void,
): Promise<PluginClient> {
  const client = new MqttClient(() => portStream(port), {
    protocolVersion: 5,
    reconnectPeriod: 0,
    resubscribe: false,
    clientId,
    ...(userName === undefined ? {} : { username: userName }),
    ...(password === undefined ? {} : { password }),
  });
  // Each publish that waits for the stream adds a listener.
  client.stream.setMaxListeners(0);
  const closed = Promise.withResolvers<void>();
  // MQTT.js keeps unacknowledged requests for a reconnect, so their promises would never settle.
  const pending = new Set<(error: Error) => void>();
  let failure: Error | null = null;
  const fail = (error: Error): void => {
    failure ??= error;
    for (const reject of pending) reject(failure);
    client.end(true);
    closed.resolve();
  };
  const whileOpen = async (send: () => Promise<unknown>): Promise<void> => {
    if (failure !== null) throw failure;
    const { promise, reject } = Promise.withResolvers<never>();
    const sent = send();
    pending.add(reject);
    await Promise.race([sent, promise]).finally(() => pending.delete(reject));
  };
  client.on("error", fail).once("close", () => fail(new Error("the connection is closed")));
  const receive = onMessage && guardCallback(onMessage, onError);
  client.on("message", (topic, payload, { qos, retain }) => receive?.({ topic, payload, qos, retain }));
  await whileOpen(() => new Promise((resolve) => client.once("connect", resolve)));
  return {
    publish: ({ topic, payload, qos = 1, retain = false }) =>
      isTopicName(topic)
        ? whileOpen(() => client.publishAsync(topic, payload, { qos, retain }))
        : Promise.reject(new TypeError("expected a topic name, without + and #")),
    subscribe: (filter) => whileOpen(() => client.subscribeAsync(filter, { qos: 1 })),
    unsubscribe: (filter) => whileOpen(() => client.unsubscribeAsync(filter)),
    close: () => {
      client.end();
      return closed.promise;
    },
    closed: closed.promise,
  };
}
