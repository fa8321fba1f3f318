// The check "a will never overwrites a message of a later connection".
import type { IClientOptions } from "mqtt";
import type { Changes } from "./changes.ts";
import type { Visit } from "./clients.ts";

/** Connects to one of the given machines. */
type Connect = (options: IClientOptions, machines: readonly number[]) => Promise<Visit>;

/** The round, and the machine that its fault strikes. */
interface Round {
  readonly round: number;
  readonly machine: number;
  readonly machines: readonly number[];
}

/** Without Keep Alive, so that the connection to a paused node stays open. */
const clean: IClientOptions = { clean: true, keepalive: 0, properties: { sessionExpiryInterval: 0 } };

/** A clean session, and a persistent session that expires soon after its connection ends. */
const sessions = { clean, persistent: { ...clean, clean: false, properties: { sessionExpiryInterval: 1 } } };

/** Devices with the retained will "offline" leave the affected node during a fault, and retain "online" elsewhere. */
export class DeviceStatus {
  readonly #round: Round;
  readonly #connect: Connect;
  readonly #changes: Changes;
  /** The connections from before the fault. */
  readonly #older: Visit[] = [];

  constructor(round: Round, connect: Connect, changes: Changes) {
    this.#round = round;
    this.#connect = connect;
    this.#changes = changes;
  }

  /** Call before the fault. */
  async begin(): Promise<void> {
    for (const [topic, options] of this.#devices) {
      const will = { topic, payload: Buffer.from("offline"), qos: 1, retain: true } as const;
      this.#older.push(await this.#connect({ ...options, will }, [this.#round.machine]));
    }
  }

  /** Call during the fault, or after it if it stops all nodes. In odd rounds, the old connections close first. */
  async reconnect(): Promise<void> {
    const { round, machine, machines } = this.#round;
    const others = machines.filter((other) => other !== machine);
    if (round % 2 === 1) for (const older of this.#older) older.cut();
    for (const [topic, options] of this.#devices) {
      const attempt = async (): Promise<true | null> => {
        const { client, state } = await this.#connect(options, others);
        const isAcknowledged = await new Promise<boolean>((resolve) => {
          if (state === "closed") return resolve(false);
          client.once("close", () => resolve(false));
          client.publish(topic, "online", { qos: 1, retain: true }, (error) => resolve(!error));
        });
        await client.endAsync(true);
        return isAcknowledged || null;
      };
      await this.#changes.attempts(attempt, () => `the status in ${topic} is acknowledged`);
    }
  }

  /** Call after the cluster has recovered. Throws unless all nodes retain "online". */
  async check(): Promise<void> {
    for (const older of this.#older) older.cut();
    for (const machine of this.#round.machines) {
      let texts: readonly string[] = [];
      const what = (): string => `node ${machine} retains "online" for all devices, not "${texts.join()}"`;
      const read = async (): Promise<true | null> => {
        const reader = await this.#connect({ ...clean, clientId: `status-reader-${machine}` }, [machine]);
        reader.client.subscribe(`status/${this.#round.round}/+`, () => {});
        ({ texts } = reader);
        await this.#changes.until(() => texts.length >= this.#older.length || reader.state === "closed", what);
        await reader.client.endAsync(true);
        return (texts.length === this.#older.length && texts.every((text) => text === "online")) || null;
      };
      await this.#changes.attempts(read, what);
    }
  }

  get #devices(): (readonly [topic: string, options: IClientOptions])[] {
    const { round } = this.#round;
    return Object.entries(sessions).map(([kind, options]) => [
      `status/${round}/${kind}`,
      { ...options, clientId: `device-${round}-${kind}` },
    ]);
  }
}
