// The check "a subscription that was confirmed during a fault gets every message that is acknowledged afterwards".
import type { IClientOptions } from "mqtt";
import type { Changes } from "./changes.ts";
import type { Visit } from "./clients.ts";

type Connect = (options: IClientOptions, machines?: readonly number[]) => Promise<Visit>;

/** Five seconds at 20 Mbit/s. */
const largeBytes = 12_000_000;

/** A persistent session that subscribes on one node, and a publisher on another node. */
export class LateSubscription {
  readonly #name: string;
  readonly #subscriber: Visit;
  readonly #publisher: Visit;
  readonly #acknowledged: string[] = [];
  #isDone = false;

  private constructor(name: string, subscriber: Visit, publisher: Visit) {
    this.#name = name;
    this.#subscriber = subscriber;
    this.#publisher = publisher;
  }

  /** Connects the clients. Call before the fault. */
  static async prepare(name: string, machines: readonly [number, number], connect: Connect): Promise<LateSubscription> {
    const clean = { clientId: `${name}-publisher`, clean: true, properties: { sessionExpiryInterval: 0 } };
    const subscriber = await connect({ clientId: name, keepalive: 0 }, [machines[0]]);
    return new LateSubscription(name, subscriber, await connect({ ...clean, keepalive: 0 }, [machines[1]]));
  }

  /** Subscribes, and then publishes. Never rejects, and may never resolve if a node has failed. */
  async run(size: "small" | "large", changes: Changes): Promise<void> {
    try {
      await this.#subscriber.client.subscribeAsync(this.#name, { qos: 1 });
      for (const text of ["0", "1", "2"]) {
        const payload = text.padEnd(size === "large" && text === "1" ? largeBytes : 0);
        await this.#publisher.client.publishAsync(this.#name, payload, { qos: 1 });
        this.#acknowledged.push(text);
      }
    } catch {
      // A refusal promises nothing.
    }
    this.#isDone = true;
    changes.tell();
  }

  /** Call after the cluster has recovered. */
  async check(connect: Connect, changes: Changes): Promise<void> {
    await changes.until(
      () => this.#isDone || [this.#subscriber, this.#publisher].some(({ state }) => state === "closed"),
      () => `${this.#name} and its publisher get responses`,
    );
    this.#publisher.cut();
    let current = this.#subscriber;
    const visits = [current];
    const missing = (): string[] =>
      this.#acknowledged.filter((text) => !visits.some(({ texts }) => texts.includes(text)));
    const what = (): string => `${this.#name} gets the acknowledged messages ${missing().join(", ")}`;
    const fetch = async (): Promise<true | null> => {
      if (current.state === "closed") visits.push((current = await connect({ clientId: this.#name, keepalive: 0 })));
      await changes.until(() => missing().length === 0 || current.state === "closed", what);
      return missing().length === 0 || null;
    };
    await changes.attempts(fetch, what);
    current.cut();
  }
}
