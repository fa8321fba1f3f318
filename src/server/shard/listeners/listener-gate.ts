import { isDeepStrictEqual } from "node:util";
import { ConnectionLimiter } from "../../../mqtt/admission/mod.ts";
import type { Config, ListenerLimitsConfig } from "../../../foundation/config/mod.ts";
import { announcedOf, type ClientLimits } from "../../../mqtt/connection/mod.ts";
import { type HandshakeCounters, newHandshakeCounters } from "../../../network/listener/mod.ts";
import type { Statistics } from "../../../mqtt/session/mod.ts";
import { clientLimitsOf, connectionLimitsOf } from "./listener-limits.ts";

/**
 * A listener's limits and usage. They are tied to the listener's name, so existing connections still count after the
 * listener is reopened with new settings.
 */
export class ListenerGate {
  readonly limiter: ConnectionLimiter;
  readonly counters: HandshakeCounters = newHandshakeCounters();
  /** All limit objects that connections use: one for each set of values announced in CONNACK. */
  readonly #given: ClientLimits[];
  #limits: ClientLimits;

  constructor(config: Config, own: ListenerLimitsConfig, services: { statistics: Statistics; now: number }) {
    this.#limits = clientLimitsOf(config, own);
    this.#given = [this.#limits];
    this.limiter = new ConnectionLimiter(connectionLimitsOf(config, own), services.statistics, services.now);
  }

  /** The limits for new connections. */
  get limits(): ClientLimits {
    return this.#limits;
  }

  /** Applies new limits, including to connected clients, except for values that CONNACK has announced. */
  renew(config: Config, own: ListenerLimitsConfig, now: number): void {
    const next = clientLimitsOf(config, own);
    // Update in place, because connections read these objects whenever they need a limit.
    for (const limits of this.#given) Object.assign(limits, next, announcedOf(limits));
    const same = this.#given.find((limits) => isDeepStrictEqual(limits, next));
    if (same === undefined) this.#given.push(next);
    this.#limits = same ?? next;
    this.limiter.renew(connectionLimitsOf(config, own), now);
  }
}
