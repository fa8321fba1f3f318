// Devices that know only the address of a load balancer.
import assert from "node:assert/strict";
import { connect, type MqttClient } from "mqtt";
import { Changes } from "./history/changes.ts";
import { type Endpoint, Publisher, report, reportSession, subscribe } from "./history/clients.ts";
import { Judge } from "./history/judge.ts";
import { eventually } from "./cluster-processes.ts";

/** Set TEST_FLEET_DEVICES for more load. */
const deviceCount = Number(process.env["TEST_FLEET_DEVICES"] ?? 6);
const intervalMilliseconds = 800;

interface Device {
  readonly client: MqttClient;
  readonly publisher: Publisher;
  /** Gets the messages of the next device. */
  readonly judge: Judge;
  connections: number;
}

/** A ring of persistent sessions over TLS, with MQTT 3.1.1 and 5.0, and QoS 1 and 2. */
export class BalancedFleet implements AsyncDisposable {
  readonly #changes = new Changes(120);
  readonly #devices: readonly Device[];

  private constructor({ host, port }: Endpoint) {
    this.#devices = Array.from({ length: deviceCount }, (_, number) => {
      const clientId = `device-${number}`;
      const session = { clientId, clean: false, properties: { sessionExpiryInterval: 3600 } };
      // Akasa 0.4.0 refuses temporarily with a CONNACK, and a repeated SUBSCRIBE would hide a lost subscription.
      const retries = { reconnectOnConnackError: true, resubscribe: false };
      const client = connect(`mqtts://${host}:${port}`, {
        ...session,
        ...retries,
        protocolVersion: number % 3 === 0 ? 4 : 5,
      });
      const publisher = new Publisher(client, `fleet/${number}`, { qos: number % 2 === 0 ? 1 : 2, retain: false });
      publisher.intervalMilliseconds = intervalMilliseconds;
      const device = { client, publisher, judge: new Judge(clientId), connections: 0 };
      client.on("connect", () => device.connections++);
      client.on("error", () => {
        // The client reconnects.
      });
      report(client, device.judge, this.#changes);
      reportSession(client, device.judge);
      return device;
    });
  }

  static async start(balancer: Endpoint): Promise<BalancedFleet> {
    const fleet = new BalancedFleet(balancer);
    const devices = fleet.#devices;
    await Promise.all(
      devices.map(({ client }, number) => subscribe(client, [fleet.#next(number).topic], fleet.#changes)),
    );
    for (const { publisher } of devices) publisher.resume();
    return fleet;
  }

  /** Resolves when every device has received another message. */
  async flows(): Promise<void> {
    const before = this.#devices.map(({ judge }) => judge.count);
    const stalled = (): number[] =>
      [...before.keys()].filter((each) => this.#devices[each]?.judge.count === before[each]);
    await this.#changes.until(
      () => stalled().length === 0,
      () => `the devices ${stalled().join(", ")} receive messages`,
    );
  }

  /** Throws unless every device has reconnected, and has all acknowledged messages in order, once at QoS 2. */
  async check(): Promise<void> {
    await this.flows();
    for (const { publisher } of this.#devices) publisher.pause();
    for (const [number, { judge, connections }] of this.#devices.entries()) {
      const source = this.#next(number);
      await eventually(() => assert.ok(source.isQuiet, `${source.topic} gets no acknowledgement`));
      await eventually(() => assert.deepEqual(judge.missing(new Map([[source.topic, source.acknowledged]])), []));
      assert.deepEqual(judge.faults, []);
      assert.ok(connections > 1);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#devices.map(({ publisher }) => publisher.end()));
  }

  #next(number: number): Publisher {
    return (this.#devices[(number + 1) % deviceCount] as Device).publisher;
  }
}
