// The shard's side of the windows that end without a result. They bypass the flow's queue, which may be full.
import type { Clock } from "../../../foundation/base/mod.ts";
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { wrap } from "../retry-envelope.ts";
import { type AbandonedWindow, messageOfWindow, removedPosition } from "../windows/closed-window.ts";
import type { DeadLetters } from "./dead-letters.ts";
import { keepsAbandoned } from "./pause-policy.ts";

/** Turns the abandoned windows of a flow into dead letters. */
export class AbandonedWindows {
  readonly #definition: FlowDefinition;
  readonly #deadLetters: DeadLetters;
  readonly #clock: Clock;
  /** When tenants were deleted, in milliseconds since 1970. The flow thread learns it only after its backlog. */
  readonly #deletedAt = new Map<string | undefined, number>();

  constructor(definition: FlowDefinition, deadLetters: DeadLetters, clock: Clock) {
    this.#definition = definition;
    this.#deadLetters = deadLetters;
    this.#clock = clock;
  }

  forgetTenant(tenant: string): void {
    this.#deletedAt.set(tenant, this.#clock.wallTime());
  }

  /** Call in the turn that stores the deletion of these windows. */
  store(windows: readonly AbandonedWindow[]): void {
    for (const { head, payload, at, reason } of windows) {
      const closed = { head, payload, start: at, offset: 0, firstId: null, position: removedPosition };
      const { publication, retry } = messageOfWindow(closed, this.#clock.now());
      if (at <= (this.#deletedAt.get(tenantOf(publication.topic.name)) ?? -Infinity)) continue;
      const letter = wrap(publication, retry);
      if (keepsAbandoned(this.#definition, this.#deadLetters)) this.#deadLetters.add(letter, reason);
      else this.#deadLetters.drop(letter);
    }
  }
}
