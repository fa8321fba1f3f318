// Asks Sparkplug edge nodes to publish their births again. A birth can be large, so requests are rate-limited.
import type { Clock, Logger, Timer } from "../../../foundation/base/mod.ts";
import { isStoredTopicName, localName, tenantField } from "../../../foundation/protocol/mod.ts";
import { birthTopicOf, rebirthPayload } from "../../rules/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";

/** Minimum time between two requests to one edge node. */
export const rebirthMilliseconds = 30_000;

/** Time between two requests of one flow. */
const spacingMilliseconds = 100;

/** Clients can invent edge nodes. An edge node that does not fit is added by its next message. */
const waitingMax = 1000;

/** Dependencies of {@link RebirthRequests}. */
export interface RebirthDependencies {
  /** Publishes a message on this broker. */
  readonly publish: (publication: Publication) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The rebirth requests of one flow. An edge node is named as in a `BirthScope`. */
export class RebirthRequests {
  readonly #dependencies: RebirthDependencies;
  readonly #waiting = new Set<string>();
  /** Monotonic times of the recent requests, oldest first. */
  readonly #sentAt = new Map<string, number>();
  #timer: Timer | null = null;

  constructor(dependencies: RebirthDependencies) {
    this.#dependencies = dependencies;
  }

  /** Queues a request, unless the edge node has had one recently. */
  request(node: string): void {
    const { clock } = this.#dependencies;
    for (const [known, at] of this.#sentAt) {
      if (clock.now() - at < rebirthMilliseconds) break;
      this.#sentAt.delete(known);
    }
    if (this.#sentAt.has(node) || this.#waiting.size >= waitingMax) return;
    this.#waiting.add(node);
    this.#schedule();
  }

  /** Withdraws a queued request, because the edge node has published a birth. */
  cancel(node: string): void {
    this.#waiting.delete(node);
  }

  close(): void {
    this.#waiting.clear();
    this.#timer?.cancel();
  }

  #schedule(): void {
    this.#timer ??= this.#dependencies.clock.after(spacingMilliseconds, () => {
      this.#timer = null;
      const [node] = this.#waiting;
      if (node === undefined) return;
      this.#waiting.delete(node);
      this.#send(node);
      this.#schedule();
    });
  }

  #send(node: string): void {
    const { publish, clock, logger } = this.#dependencies;
    const name = birthTopicOf(`${node}/`).replace(/NBIRTH(?=\/[^/]+$)/, "NCMD");
    if (!isStoredTopicName(name)) return;
    this.#sentAt.set(node, clock.now());
    logger.info("flow requested a Sparkplug rebirth", { topic: localName(name), ...tenantField(name) });
    // Sparkplug requires QoS 0 and no retain flag for a command.
    const head = { qos: 0, retain: false, messageExpiryInterval: -1, publisherId: "", userName: "" } as const;
    const receivedAt = clock.wallTime();
    const content = { payload: rebirthPayload(receivedAt), properties: Buffer.alloc(0) };
    publish(new Publication({ topic: { name, bytes: Buffer.from(name) }, ...head, ...content, receivedAt }));
  }
}
