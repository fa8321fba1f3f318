// Calls that are written for aedes, and that plain JavaScript would accept without any effect.

import type { Logger } from "../../../foundation/base/mod.ts";
import { hookPointNames, observingPoints, type ReadonlyMessage } from "../../../mqtt/hooks/mod.ts";

const events: ReadonlyMap<string, string> = new Map([
  ["client", "afterConnect"],
  ["clientReady", "afterConnect"],
  ["connackSent", "afterConnect"],
  ["clientDisconnect", "disconnected"],
  ["clientError", "disconnected"],
  ["keepaliveTimeout", "disconnected"],
  ["connectionError", "denied"],
  ["publish", "afterPublish"],
  ["ack", "acknowledged"],
  ["subscribe", "afterSubscribe"],
  ["unsubscribe", "afterUnsubscribe"],
]);

/** The hook for each name under which an application may try to set a handler. */
const handlers: ReadonlyMap<string, string> = new Map([
  ...hookPointNames.map((name) => [name, name] as const),
  ["preConnect", "beforeConnect"],
  ["authorizeForward", "deliver"],
  ["published", "afterPublish"],
]);

function misplaced(name: string): TypeError {
  return new TypeError(
    `${name} would never be called: pass { hooks: { ${handlers.get(name)} } } as the second argument of createBroker`,
  );
}

/** Makes assignments such as `broker.authenticate = ...` throw, because they would leave the broker open. */
export function rejectHandlers(broker: object): void {
  for (const name of handlers.keys()) {
    Object.defineProperty(broker, name, {
      set() {
        throw misplaced(name);
      },
    });
  }
}

/** @throws TypeError if the services have a hook beside `hooks` instead of inside it */
export function checkServiceNames(services: object): void {
  for (const name of handlers.keys()) if (name in services) throw misplaced(name);
}

/** Warns once about each call whose function the broker never calls. */
export class PortingHints {
  readonly #logger: Logger;
  readonly #given = new Set<string>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  checkEvent(name: string): void {
    if (observingPoints.some((point) => point === name)) return;
    const right = events.get(name);
    const advice = right === undefined ? `the events are ${observingPoints.join(", ")}` : `use broker.on("${right}")`;
    this.#warn(`broker.on("${name}") is not an event; ${advice}`);
  }

  checkCallback(method: "publish" | "subscribe" | "stop", extra: readonly unknown[]): void {
    if (!extra.some((argument) => typeof argument === "function")) return;
    this.#warn(`broker.${method} calls no completion callback; use await broker.${method}(...)`);
  }

  /** With several shards, a null `client` must not be mistaken for a message from the server. */
  checkClient(message: ReadonlyMessage): ReadonlyMessage {
    if (message.client !== null || message.publisherId === "") return message;
    const get = (): null => {
      this.#warn(
        'message.client is null for a publisher on another shard or node; use message.publisherId or broker.on("afterPublish")',
      );
      return null;
    };
    return Object.defineProperty(message, "client", { get });
  }

  #warn(message: string): void {
    if (!this.#given.has(message)) this.#logger.warn(message);
    this.#given.add(message);
  }
}
