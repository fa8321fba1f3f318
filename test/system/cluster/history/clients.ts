import { connect, type IClientOptions, type IPublishPacket, type MqttClient } from "mqtt";
import { pause, systemClock } from "../../../../src/foundation/base/mod.ts";
import type { Changes } from "./changes.ts";
import type { Judge } from "./judge.ts";

/** Where a node takes clients. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** PUBCOMP's reason code for a message that is done with: MQTT.js takes it for a failure. */
const packetIdentifierNotFound = 0x92;

/** How long a client waits for CONNACK if the links have no delay. */
const connackMilliseconds = 5000;

/** A handoff and its CONNACK take three commits. Each can wait for another, and a commit is two round trips. */
const roundTripsPerHandoff = 20;

const lasting: IClientOptions = {
  protocolVersion: 5,
  clean: false,
  properties: { sessionExpiryInterval: 3600 },
  keepalive: 2,
  connectTimeout: connackMilliseconds,
};

/** The options of a session that ends with its connection. */
export const cleanSession: IClientOptions = { clean: true, properties: { sessionExpiryInterval: 0 } };

/** Adapts the timeout of later connections to the round trip between the nodes. */
export function allowForRoundTrip(milliseconds: number): void {
  lasting.connectTimeout = connackMilliseconds + roundTripsPerHandoff * milliseconds;
}

/** A client that goes on at the next node, with its session, wherever it is let down. */
export function wanderer(endpoints: readonly Endpoint[], clientId: string): MqttClient {
  const servers = endpoints.map(({ host, port }) => ({ host, port, protocol: "mqtt" as const }));
  // With `resubscribe`, MQTT.js reports success for a repeated subscription without sending it.
  const again = { reconnectPeriod: 100, reconnectOnConnackError: true, resubscribe: false };
  const client = connect({ ...lasting, ...again, servers, clientId });
  client.on("reconnect", () => Object.assign(client.options, { connectTimeout: lasting.connectTimeout }));
  // Nodes end, hang and refuse here.
  client.on("error", () => {});
  return client;
}

/** A connection of a client to one node, which does not come again when it ends. */
export class Visit {
  readonly client: MqttClient;
  readonly texts: string[] = [];
  /** `asking` until the node has answered. */
  state: "asking" | "open" | "closed" = "asking";
  isSessionPresent = false;

  /** @param judge looks at what comes, from the first message on */
  constructor(endpoint: Endpoint, options: IClientOptions, changes: Changes, judge: Judge | null = null) {
    this.client = connect({ ...lasting, ...endpoint, protocol: "mqtt", reconnectPeriod: 0, ...options });
    const become = (state: Visit["state"]): void => {
      this.state = state;
      changes.tell();
    };
    this.client.on("connect", ({ sessionPresent }) => {
      this.isSessionPresent = sessionPresent;
      become("open");
    });
    this.client.on("close", () => become("closed"));
    this.client.on("error", () => {
      // It closes as well.
    });
    if (judge !== null) report(this.client, judge, changes);
    this.client.on("message", (_, payload) => {
      this.texts.push(payload.toString().trimEnd());
      changes.tell();
    });
  }

  /** Ends the connection without DISCONNECT. */
  cut(): void {
    this.client.stream.destroy();
  }
}

/** Connects to one of the nodes; tries one after the other until one takes the client. */
export function visit(
  endpoints: readonly Endpoint[],
  options: IClientOptions,
  changes: Changes,
  judge: Judge | null = null,
): Promise<Visit> {
  let tried = 0;
  const attempt = async (): Promise<Visit | null> => {
    const endpoint = endpoints[tried++ % endpoints.length] as Endpoint;
    const visitor = new Visit(endpoint, options, changes, judge);
    await changes.until(
      () => visitor.state !== "asking",
      () => `${options.clientId} hears from ${endpoint.host}:${endpoint.port}`,
    );
    return visitor.state === "open" ? visitor : null;
  };
  const where = endpoints.map(({ host, port }) => `${host}:${port}`).join(" or ");
  return changes.attempts(attempt, () => `${options.clientId} is taken at ${where}`);
}

/** Publishes 0, 1, 2... to its topic from {@link Publisher.resume} on, each when the last one was acknowledged. */
export class Publisher {
  readonly topic: string;
  /** How many were. */
  acknowledged = 0;
  readonly client: MqttClient;
  /** The pause after each acknowledgement. */
  intervalMilliseconds = 0;
  readonly #options: Pick<IPublishPacket, "qos" | "retain">;
  #pause: PromiseWithResolvers<void> | null = Promise.withResolvers();
  #isSending = false;
  #isOver = false;

  constructor(client: MqttClient, topic: string, options: Pick<IPublishPacket, "qos" | "retain">) {
    this.client = client;
    this.topic = topic;
    this.#options = options;
    void this.#run();
  }

  /** Sends nothing more for now. */
  pause(): void {
    this.#pause ??= Promise.withResolvers();
  }

  /** True while nothing waits for its acknowledgement. */
  get isQuiet(): boolean {
    return !this.#isSending;
  }

  resume(): void {
    this.#pause?.resolve();
    this.#pause = null;
  }

  async end(): Promise<void> {
    this.#isOver = true;
    this.resume();
    await this.client.endAsync(true);
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      await this.#pause?.promise;
      this.#isSending = true;
      await this.#send();
      this.#isSending = false;
      if (this.intervalMilliseconds > 0) await pause(systemClock, this.intervalMilliseconds);
    }
  }

  /** Publishes the next number until it is acknowledged. Nobody has what was refused: it is sent again, elsewhere. */
  async #send(): Promise<void> {
    for (const { acknowledged } = this; this.acknowledged === acknowledged && !this.#isOver;) {
      try {
        // The log refers to a large body in its inbox instead of repeating it.
        const payload = `${acknowledged}`.padEnd(acknowledged % 3 === 0 ? 600 : 0);
        await this.client.publishAsync(this.topic, payload, this.#options);
        this.acknowledged++;
      } catch (error) {
        // What a node had released before it died has arrived.
        const isDone = error instanceof Error && "code" in error && error.code === packetIdentifierNotFound;
        if (isDone) this.acknowledged++;
        else this.client.stream.destroy();
      }
    }
  }
}

/** Subscribes, wherever a node takes the client: on a busy machine one can send it away at any time. */
export async function subscribe(client: MqttClient, filters: string[], changes: Changes): Promise<void> {
  const attempt = (): Promise<true | null> =>
    client.subscribeAsync(filters, { qos: 2 }).then(
      () => true,
      () => null,
    );
  await changes.attempts(attempt, () => `${client.options.clientId} subscribes`);
}

/** Has a judge look whether a client has its session wherever it comes, once it had one. */
export function reportSession(client: MqttClient, judge: Judge): void {
  let hasSession = false;
  client.on("connect", ({ sessionPresent }) => {
    const name = client.options.clientId;
    if (hasSession && !sessionPresent) judge.blame(`the session of ${name} is lost at ${new Date().toISOString()}`);
    hasSession = true;
  });
}

/** Has a judge look at everything that a client gets. */
export function report(client: MqttClient, judge: Judge, changes: Changes): void {
  client.on("message", (topic, payload, { qos, retain, dup, messageId }) => {
    const how = ` (retain ${retain}, dup ${dup}, identifier ${messageId}, at ${new Date().toISOString()})`;
    judge.take({ topic, number: Number(payload.toString()), qos, how });
    changes.tell();
  });
}
