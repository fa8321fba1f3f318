// Devices that take turns to connect, and that check every message they receive.
import { randomBytes } from "node:crypto";
import { SeededRandom } from "../../src/foundation/base/mod.ts";
import { connectDevice, FleetClient, inParallel, publishPacket, subscribeTo } from "./fleet-client.ts";

/** Devices that are in the middle of connecting or disconnecting. */
const handshakes = 500;
/** The addressee in the payload of a broadcast. */
const everyDevice = 0xffff_ffff;
const filler = randomBytes(200);

/** A payload names its device, and its position among the messages for that device. */
function payloadOf(device: number, round: number): Buffer {
  const payload = Buffer.from(filler);
  payload.writeUInt8(round, payload.writeUInt32BE(device));
  return payload;
}

/** Each device has a persistent session, a retained state, a command topic, and a subscription to broadcasts. */
export class RotatingFleet {
  /** Grows while the broker responds. */
  progress = 0;
  duplicates = 0;
  readonly #devices: number;
  readonly #connectedMax: number;
  /** The idle connections, as a ring. */
  readonly #connected: (FleetClient | undefined)[] = [];
  #connects = 0;
  /** Messages sent to each device, and the number that each device has received. */
  #rounds = 0;
  readonly #received: Uint8Array;
  readonly #random = new SeededRandom(1);

  constructor(devices: number, connectedMax: number) {
    this.#devices = devices;
    this.#connectedMax = connectedMax;
    this.#received = new Uint8Array(devices);
  }

  /** The number of acknowledged messages that have not arrived. */
  get missing(): number {
    return this.#received.reduce((sum, count) => sum + this.#rounds - count, 0);
  }

  /** Connects each device for the first time. */
  provision(port: number): Promise<void> {
    return this.#rotate(port, this.#devices, (device) => [
      subscribeTo(`devices/${device}/commands`, "fleet/commands"),
      publishPacket({ topic: `devices/${device}/state`, payload: payloadOf(device, 0), retain: true }),
    ]);
  }

  /** Connects `count` random devices again, and resolves when each has all its messages. */
  collect(port: number, count: number): Promise<void> {
    return this.#rotate(port, count, () => []);
  }

  /** Sends one command to each device, in random order. */
  async command(port: number): Promise<void> {
    using publisher = await FleetClient.open(port);
    const [order, round] = [this.#shuffled(), this.#rounds++];
    await publisher.publish(this.#devices, 1000, (index) => {
      const device = order[index] as number;
      this.progress++;
      return { topic: `devices/${device}/commands`, payload: payloadOf(device, round) };
    });
  }

  async broadcast(port: number): Promise<void> {
    using publisher = await FleetClient.open(port);
    await publisher.send([publishPacket({ topic: "fleet/commands", payload: payloadOf(everyDevice, this.#rounds++) })]);
  }

  /** Resolves when a new subscriber has received the state of every device. */
  async readStates(port: number): Promise<void> {
    const seen = new Uint8Array(this.#devices);
    using reader = await FleetClient.open(port, {
      onMessage: (payload) => {
        const device = payload.readUInt32BE();
        if (seen[device] !== 0) throw new Error(`the state of device ${device} arrived twice`);
        seen[device] = 1;
        this.progress++;
        return "new";
      },
    });
    await reader.send([subscribeTo("devices/+/state")], this.#devices);
  }

  /** Drops all connections. */
  disconnect(): void {
    for (const client of this.#connected.splice(0)) client?.[Symbol.dispose]();
  }

  #shuffled(): Uint32Array {
    const order = new Uint32Array(this.#devices);
    for (let index = 0; index < order.length; index++) {
      const other = this.#random.below(index + 1);
      order[index] = order[other] as number;
      order[other] = index;
    }
    return order;
  }

  /** Connects the devices in random order. Each replaces the device that has been connected longest. */
  #rotate(port: number, count: number, requestsOf: (device: number) => Buffer[]): Promise<void> {
    const order = this.#shuffled();
    return inParallel(count, handshakes, async (index) => {
      const device = order[index] as number;
      // The search for a free port is slow once half of the ports of an address are in use.
      const localAddress = `127.0.0.${1 + (index % 32)}`;
      const client = new FleetClient(port, { localAddress, onMessage: (payload) => this.#check(device, payload) });
      const missing = this.#rounds - (this.#received[device] as number);
      await client.send([connectDevice(device), ...requestsOf(device)], missing);
      const slot = this.#connects++ % this.#connectedMax;
      const oldest = this.#connected[slot];
      this.#connected[slot] = client;
      this.progress++;
      await oldest?.close();
    });
  }

  #check(device: number, payload: Buffer): "new" | "duplicate" {
    const [addressee, round] = [payload.readUInt32BE(), payload.readUInt8(4)];
    const expected = this.#received[device] as number;
    const isIntact = payload.compare(filler, 5, filler.length, 5) === 0;
    if (!isIntact || (addressee !== device && addressee !== everyDevice)) {
      throw new Error(`device ${device} received a corrupt message, or a message for another device`);
    }
    if (round > expected) throw new Error(`device ${device} received message ${round} instead of ${expected}`);
    if (round < expected) {
      this.duplicates++;
      return "duplicate";
    }
    this.#received[device] = round + 1;
    return "new";
  }
}
