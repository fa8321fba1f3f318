// The check "a will never follows a message of a later connection", and the devices that put it to the test.
import { type ConnectPacket, noProperties, type Packet } from "../../../src/foundation/protocol/mod.ts";
import { type Received, SimulatedWire, type Subscriber } from "./clients.ts";
import type { World } from "./faults.ts";

/** Devices per history. */
const devicesMax = 60;

interface Device {
  readonly topic: string;
  /** True once the status "online" is acknowledged. */
  isOnline: boolean;
  /** The number of the device's two connections whose node has stopped. */
  nodesStopped: number;
}

/** Returns true if a subscriber has got a device's will after the status "online", against the guarantees. */
export function isWillLate(statuses: readonly Pick<Received, "publisher" | "isFromEvictedNode">[]): boolean {
  // guarantees.md: "Subscribers on an evicted node that still runs can get a will […] out of order."
  const ordered = statuses.filter(({ publisher, isFromEvictedNode }) => publisher !== "offline" || !isFromEvictedNode);
  // A set ignores the duplicates of QoS 1.
  const [first, second] = new Set(ordered.map(({ publisher }) => publisher));
  return first === "online" && second === "offline";
}

/** Each device connects with the retained will "offline", reconnects without a will, and retains "online". */
export class StatusDevices {
  readonly #world: World;
  readonly #devices: Device[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  start(isRunning: () => boolean): void {
    const { timeline } = this.#world;
    if (!isRunning() || this.#devices.length === devicesMax) return;
    const device = { topic: `status/${this.#devices.length}`, isOnline: false, nodesStopped: 0 };
    this.#devices.push(device);
    const payload = Buffer.from("offline");
    const qos = timeline.pick([0, 1, 2] as const);
    const will = { topic: device.topic, payload, qos, retain: true, properties: noProperties };
    const older = this.#connect(
      device,
      will,
      ({ type }) => {
        if (type !== "connack") return;
        timeline.after(timeline.random.below(1000), () => {
          if (timeline.oneIn(2)) older?.cut();
          else older?.abandon();
        });
      },
      () => timeline.after(timeline.delay(2), () => this.#reportOnline(device)),
    );
    timeline.after(timeline.random.below(400), () => this.start(isRunning));
  }

  #reportOnline(device: Device): void {
    const newer = this.#connect(device, null, (packet) => {
      if (packet.type === "connack" && packet.reasonCode === 0) {
        const message = { topic: device.topic, payload: Buffer.from("online"), qos: 1, retain: true } as const;
        newer?.send({ type: "publish", ...message, dup: false, packetId: 1, properties: noProperties });
      } else if (packet.type === "puback") {
        device.isOnline = packet.reasonCode < 0x80;
        newer?.disconnect();
      }
    });
  }

  #connect(
    device: Device,
    will: ConnectPacket["will"],
    onPacket: (packet: Packet) => void,
    onLost: () => void = () => {},
  ): SimulatedWire | null {
    const { timeline, nodes, note } = this.#world;
    const { run } = timeline.pick(nodes);
    if (run === null || run.life.isPaused || run.listeners.length === 0) return null;
    const peer = timeline.pick(run.listeners).connect();
    if (peer === null) return null;
    run.onEnd.push(() => void device.nodesStopped++);
    const wire = new SimulatedWire(run, peer, { onPacket, onLost }, (text) =>
      note(`${device.topic} at node ${run.name} ${text}`),
    );
    // A stored session ends after a second, so that it is gone when the sessions are counted.
    const properties = { sessionExpiryInterval: timeline.oneIn(3) ? 1 : 0 };
    wire.connect(device.topic, { cleanStart: timeline.oneIn(2), keepAlive: 2, will, properties });
    return wire;
  }

  /** @param retainedAt returns the topic's retained payload on each shard */
  faults(retainedAt: (topic: string) => readonly string[], subscribers: readonly Subscriber[]): string[] {
    const checked = this.#devices.filter(({ isOnline }) => isOnline);
    return checked.flatMap(({ topic, nodesStopped }) => {
      const texts = retainedAt(topic);
      const faults = texts.every((text) => text === "online") ? [] : [`${topic} retains ${texts.join(", ")}`];
      // If both nodes have stopped, only the log knows of the reconnect, and it does not order deliveries.
      if (nodesStopped === 2) return faults;
      for (const { clientId, received } of subscribers) {
        const statuses = received.filter((each) => each.topic === topic);
        if (isWillLate(statuses)) faults.push(`${clientId} got the will of ${topic} last`);
      }
      return faults;
    });
  }
}
