// The check "the last acknowledged retained write wins".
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

/**
 * Changes one retained message through the healthy nodes during a fault, and then through the affected node, which may
 * not have received the earlier changes.
 */
export class OrderedWrites {
  readonly #round: Round;
  readonly #connect: Connect;
  readonly #changes: Changes;
  /** A connection to the affected node from before the fault. */
  readonly #affected: Visit;
  /** Resolves with true if the affected node has acknowledged the last change. */
  #last: Promise<boolean> = Promise.resolve(false);
  /** True after a failed write, which may still be committed after the last change. */
  #hasFailed = false;

  private constructor(round: Round, connect: Connect, changes: Changes, affected: Visit) {
    this.#round = round;
    this.#connect = connect;
    this.#changes = changes;
    this.#affected = affected;
  }

  /** Call before the fault. */
  static async begin(round: Round, connect: Connect, changes: Changes): Promise<OrderedWrites> {
    const affected = await connect({ ...clean, clientId: `valve-${round.round}` }, [round.machine]);
    return new OrderedWrites(round, connect, changes, affected);
  }

  async duringFault(): Promise<void> {
    const { machine, machines } = this.#round;
    const healthy = machines.filter((other) => other !== machine);
    for (const text of ["open", "half"]) await this.#write(text, healthy);
    this.#last = this.#publish(this.#affected, "closed");
  }

  /** Call after the fault. Throws unless all nodes retain the last change. */
  async check(): Promise<void> {
    const { machine, machines } = this.#round;
    // The machine may have lost the connection without closing it.
    this.#affected.cut();
    if (!(await this.#last) || this.#hasFailed) await this.#write("closed", [machine]);
    for (const other of machines) {
      let texts: readonly string[] = [];
      const read = async (): Promise<true | null> => {
        const reader = await this.#connect({ ...clean, clientId: `valve-reader-${other}` }, [other]);
        reader.client.subscribe(this.#topic, () => {});
        ({ texts } = reader);
        await this.#changes.until(() => texts.length > 0 || reader.state === "closed", what);
        await reader.client.endAsync(true);
        return texts[0] === "closed" || null;
      };
      const what = (): string => `node ${other} retains the last acknowledged message, not "${texts.join()}"`;
      await this.#changes.attempts(read, what);
    }
  }

  get #topic(): string {
    return `valve/${this.#round.round}`;
  }

  /** Resolves with false if the message is rejected or the connection ends. */
  #publish({ client, state }: Visit, text: string): Promise<boolean> {
    return new Promise((resolve) => {
      if (state === "closed") return resolve(false);
      client.once("close", () => resolve(false));
      client.publish(this.#topic, text, { qos: 1, retain: true }, (error) => resolve(!error));
    });
  }

  async #write(text: string, machines: readonly number[]): Promise<void> {
    const attempt = async (): Promise<true | null> => {
      const writer = await this.#connect({ ...clean, keepalive: 2, clientId: `valve-${text}` }, machines);
      const isAcknowledged = await this.#publish(writer, text);
      this.#hasFailed ||= !isAcknowledged;
      await writer.client.endAsync(true);
      return isAcknowledged || null;
    };
    await this.#changes.attempts(attempt, () => `the retained message "${text}" is acknowledged`);
  }
}
