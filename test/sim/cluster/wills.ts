// The check "wills arrive once", and the clients that put it to the test.
import { noProperties, type Packet } from "../../../src/foundation/protocol/mod.ts";
import { SimulatedWire, type Subscriber } from "./clients.ts";
import type { World } from "./faults.ts";

/** Clients per history. */
const clientsMax = 40;

/** Connects clients with QoS 2 wills, each once. Their connections break, or end with their nodes. */
export class WillClients {
  readonly #world: World;
  readonly #wires: SimulatedWire[] = [];
  /** The clients whose will is stored, because their persistent session was accepted while the store worked. */
  readonly #promised = new Set<number>();

  constructor(world: World) {
    this.#world = world;
  }

  start(isRunning: () => boolean): void {
    const { timeline, nodes } = this.#world;
    if (!isRunning() || this.#wires.length === clientsMax) return;
    const { run } = timeline.pick(nodes);
    const peer = run === null || run.life.isPaused ? null : (run.listeners[0]?.connect() ?? null);
    if (run !== null && peer !== null) {
      const number = this.#wires.length;
      // The session is stored, and ends with the will's delay.
      const properties = { sessionExpiryInterval: number % 2 };
      const onPacket = (packet: Packet): void => {
        if (packet.type === "connack" && packet.reasonCode === 0 && number % 2 === 1) this.#promised.add(number);
      };
      const wire = new SimulatedWire(run, peer, { onPacket, onLost: () => {} }, () => {});
      const payload = Buffer.from(`will ${number}`);
      const will = { topic: "wills", payload, qos: 2, retain: false, properties: noProperties } as const;
      const login = { clientId: `will-${number}`, userName: null, password: null, keepAlive: 0 };
      wire.send({ type: "connect", version: 5, bridge: false, cleanStart: true, ...login, will, properties });
      this.#wires.push(wire);
      timeline.after(timeline.random.below(3000), () => wire.cut());
    }
    timeline.after(timeline.random.below(600), () => this.start(isRunning));
  }

  /** Reports the wills that a subscriber to all topics has received twice, or not at all. */
  faultsOf({ clientId, received }: Subscriber): string[] {
    return this.#wires.flatMap((_, number) => {
      const { length } = received.filter((message) => message.topic === "wills" && message.number === number);
      const isWrong = length > 1 || (length === 0 && this.#promised.has(number));
      return isWrong ? [`${clientId} has received will ${number} ${length} times`] : [];
    });
  }
}
