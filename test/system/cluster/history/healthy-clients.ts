import type { IClientOptions } from "mqtt";
import type { Changes } from "./changes.ts";
import { type Endpoint, Visit, visit } from "./clients.ts";

/** No Keep Alive, so that only the broker can end these connections. */
const persistent: IClientOptions = { keepalive: 0, properties: { sessionExpiryInterval: 60 } };
const clean: IClientOptions = { keepalive: 0, clean: true, properties: { sessionExpiryInterval: 0 } };

/**
 * Checks that the clients of healthy nodes stay connected and can connect while one node fails. On an overloaded
 * machine any node can lose its lease, so a history can skip this check.
 */
export class HealthyClients {
  readonly #healthy: readonly Endpoint[];
  readonly #changes: Changes;
  readonly #name: string;
  readonly #connected: Visit[] = [];

  constructor(healthy: readonly Endpoint[], changes: Changes, round: number) {
    this.#healthy = healthy;
    this.#changes = changes;
    this.#name = `healthy-${round}`;
  }

  /** Connects a client of each kind to each healthy node. Call before the fault. */
  async prepare(): Promise<void> {
    for (const [index, endpoint] of this.#healthy.entries()) {
      for (const [kind, options] of Object.entries({ clean, persistent })) {
        const clientId = `${this.#name}-${kind}-${index}`;
        this.#connected.push(await visit([endpoint], { ...options, clientId }, this.#changes));
      }
    }
  }

  /** Connects a clean session to each healthy node, and moves a new session through all of them. No retries. */
  async connect(): Promise<void> {
    for (const [index, endpoint] of this.#healthy.entries()) {
      this.#connected.push(await this.#connectOnce(endpoint, { ...clean, clientId: `${this.#name}-new-${index}` }));
      const mover = await this.#connectOnce(endpoint, { ...persistent, clientId: `${this.#name}-mover` });
      await mover.client.endAsync();
    }
  }

  /** Call after the cluster has recovered. Each client must still get a response on its first connection. */
  async finish(): Promise<void> {
    const unanswered = new Set(this.#connected);
    for (const each of this.#connected) {
      each.client.publish(`healthy/${this.#name}`, "", { qos: 1 }, () => {
        unanswered.delete(each);
        this.#changes.tell();
      });
    }
    await this.#changes.until(
      () => [...unanswered].every(({ state }) => state === "closed"),
      () => "the healthy nodes respond to their clients",
    );
    const closed = this.#connected.filter(({ state }) => state !== "open").map(({ client }) => client.options.clientId);
    await Promise.all(this.#connected.map(({ client }) => client.endAsync(true)));
    if (closed.length > 0) throw new Error(`clients of healthy nodes were disconnected: ${closed.join(", ")}`);
  }

  async #connectOnce(endpoint: Endpoint, options: IClientOptions): Promise<Visit> {
    const attempt = new Visit(endpoint, options, this.#changes);
    const what = `${options.clientId} connects to the healthy node ${endpoint.host}:${endpoint.port}`;
    await this.#changes.until(
      () => attempt.state !== "asking",
      () => what,
    );
    if (attempt.state !== "open") throw new Error(`expected: ${what}`);
    return attempt;
  }
}
