// The clients, requests and checks from which the actions of a history are built.
import type { IClientOptions } from "mqtt";
import type { Changes } from "./changes.ts";
import { cleanSession, type Endpoint, Visit } from "./clients.ts";
import type { ConfigurationCheck } from "./configuration.ts";

/** The parts of a history that all actions of a round share. */
export interface Stage {
  readonly round: number;
  readonly endpoints: readonly Endpoint[];
  readonly changes: Changes;
  readonly configuration: ConfigurationCheck;
  /** Makes one of the history's publishers or subscribers reconnect to its next node. */
  readonly moveClient: () => void;
}

/** A request was rejected, or its connection closed. The cluster has then promised nothing. */
export class Refusal extends Error {}

/** One run of an action, with its own device and topic. */
export class Scene {
  readonly stage: Stage;
  /** The client identifier of the device. */
  readonly name: string;
  readonly topic: string;
  /** Two nodes, which may be the same node. */
  readonly here: number;
  readonly there: number;
  isPrepared = false;
  hasStarted = false;
  readonly #cue = Promise.withResolvers<void>();
  readonly #visits: Visit[] = [];
  readonly #events: string[] = [];

  constructor(stage: Stage, name: string, nodes: readonly [number, number]) {
    this.stage = stage;
    this.name = name;
    this.topic = `action/${name}`;
    [this.here, this.there] = nodes;
  }

  /** The first packets of all clients, for a failure report. */
  get description(): string {
    return [this.name, ...this.#events.slice(0, 40)].join("\n  ");
  }

  /** The payloads that the device has received on all its connections. */
  get received(): string[] {
    return this.#connections.flatMap(({ texts }) => texts);
  }

  /** Ends the preparation, and resolves when the schedule starts the action. */
  cue(): Promise<void> {
    this.isPrepared = true;
    this.stage.changes.tell();
    return this.#cue.promise;
  }

  start(transition: string): void {
    if (!this.hasStarted) this.#note(`starts during the ${transition}`);
    this.hasStarted = true;
    this.#cue.resolve();
  }

  /** Connects the device, by default with a persistent session. @throws Refusal */
  async connect(node: number, options: IClientOptions = {}): Promise<Visit> {
    const { endpoints, changes } = this.stage;
    // Without Keep Alive, so that the connection to a paused node stays open.
    const visit = new Visit(endpoints[node] as Endpoint, { clientId: this.name, keepalive: 0, ...options }, changes);
    const label = `connection ${this.#visits.push(visit)} to node ${node}`;
    visit.client.on("packetreceive", (packet) => {
      this.#note(`${label}: ${packet.cmd} ${"reasonCode" in packet ? packet.reasonCode : ""}`);
    });
    visit.client.on("close", () => this.#note(`${label}: closed`));
    await new Promise<void>((resolve) => visit.client.once("connect", () => resolve()).once("close", resolve));
    if (visit.state !== "open") throw new Refusal();
    return visit;
  }

  /** Connects another client, with a clean session. @throws Refusal */
  connectOther(node: number): Promise<Visit> {
    return this.connect(node, { ...cleanSession, clientId: `${this.name}-${this.#visits.length}` });
  }

  subscribe(visit: Visit, filter: string = this.topic): Promise<void> {
    return request(visit, () => visit.client.subscribeAsync(filter, { qos: 1 }));
  }

  unsubscribe(visit: Visit): Promise<void> {
    return request(visit, async () => {
      const response = await visit.client.unsubscribeAsync(this.topic);
      if (response?.cmd !== "unsuback" || response.granted[0] !== 0) throw new Refusal();
    });
  }

  publish(visit: Visit, text: string, { retain = false }: { readonly retain?: boolean } = {}): Promise<void> {
    return request(visit, () => visit.client.publishAsync(this.topic, text, { qos: 1, retain }));
  }

  /** Waits until the device has received a payload. */
  receives(text: string): Promise<void> {
    return this.#eventually(`the device receives "${text}"`, async () => {
      if (!this.received.includes(text)) await this.#arrival(await this.#resume(), text);
      return true;
    });
  }

  /** Publishes to the topic, and waits until the device would have received the message if it were subscribed. */
  probe(text: string): Promise<void> {
    return this.#eventually("the device receives its own message", async () => {
      const device = await this.#resume();
      await this.subscribe(device, `${this.topic}/end`);
      await this.publish(device, text);
      await request(device, () => device.client.publishAsync(`${this.topic}/end`, "end", { qos: 1 }));
      await this.#arrival(device, "end");
      return true;
    });
  }

  /** Waits until every node retains the payload for the topic. An empty payload means no retained message. */
  async isRetained(text: string): Promise<void> {
    for (const node of this.stage.endpoints.keys()) {
      let reader: Visit | null = null;
      await this.#eventually(`node ${node} retains "${text}"`, async () => {
        if (reader?.state !== "open") reader = await this.connectOther(node);
        reader.texts.length = 0;
        await this.subscribe(reader);
        // The retained message precedes the UNSUBACK.
        await this.unsubscribe(reader);
        return reader.texts.join() === text;
      });
    }
  }

  /** Disconnects all clients, and ends their sessions. */
  end(): void {
    for (const { client, state } of this.#visits) {
      client.end(state !== "open", { properties: { sessionExpiryInterval: 0 } });
    }
  }

  get #connections(): Visit[] {
    return this.#visits.filter(({ client }) => client.options.clientId === this.name);
  }

  async #resume(): Promise<Visit> {
    const latest = this.#connections.at(-1);
    return latest?.state === "open" ? latest : this.connect(this.there);
  }

  async #arrival(device: Visit, text: string): Promise<void> {
    await this.stage.changes.until(
      () => this.received.includes(text) || device.state === "closed",
      () => `the device receives "${text}"`,
    );
    if (!this.received.includes(text)) throw new Refusal();
  }

  /** Repeats a check after a refusal, because a node on a busy machine can lose its lease at any time. */
  async #eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
    const attempt = async (): Promise<true | null> => {
      try {
        return (await holds()) || null;
      } catch (error) {
        if (error instanceof Refusal) return null;
        throw error;
      }
    };
    await this.stage.changes.attempts(attempt, () => what);
  }

  #note(event: string): void {
    this.#events.push(`${new Date().toISOString()} ${event}`);
  }
}

/** MQTT.js keeps a request for the next connection, so the end of the connection has to reject the request. */
async function request({ client, state }: Visit, send: () => Promise<unknown>): Promise<void> {
  if (state !== "open") throw new Refusal();
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  const refuse = (): void => reject(new Refusal());
  client.once("close", refuse);
  send().then(resolve, refuse);
  await promise.finally(() => client.off("close", refuse));
}
