import type { Decision, Permissions, ReceiveGate } from "../authentication/mod.ts";
import type { FilterTarget, TopicName } from "../../foundation/protocol/mod.ts";
import type { ClientPermissions } from "./client-permissions.ts";

/** Applies the `forbid` rules of a file before permissions that come from a database, a service or another file. */
export class ForbiddingPermissions implements Permissions {
  readonly receiveGate: ReceiveGate | undefined;
  readonly #guard: ClientPermissions;
  readonly #inner: Permissions;

  /** @param guard allows everything that no `forbid` rule matches */
  constructor(guard: ClientPermissions, inner: Permissions) {
    const gate = inner.receiveGate;
    this.receiveGate = gate && {
      decide: (topic, sender) => guard.mayReceive(topic) && gate.decide(topic, sender),
      decideInOrder: (topic) => guard.mayReceive(topic) && gate.decideInOrder(topic),
      hold: (topic, bytes, release) => gate.hold(topic, bytes, release),
    };
    this.#guard = guard;
    this.#inner = inner;
  }

  get isExternal(): boolean | undefined {
    return this.#inner.isExternal;
  }

  mayConnect(): Decision | Promise<Decision> {
    const decision = this.#guard.mayConnect();
    return decision.allowed ? this.#inner.mayConnect() : decision;
  }

  mayPublish(topic: TopicName): Decision | Promise<Decision> {
    const decision = this.#guard.mayPublish(topic);
    return decision.allowed ? this.#inner.mayPublish(topic) : decision;
  }

  forbids(topic: TopicName): boolean {
    return this.#guard.forbids(topic) || this.#inner.forbids?.(topic) === true;
  }

  maySubscribe(target: FilterTarget): Decision | Promise<Decision> {
    const decision = this.#guard.maySubscribe(target);
    return decision.allowed ? this.#inner.maySubscribe(target) : decision;
  }

  mayKeep(target: FilterTarget): Decision | Promise<Decision> {
    const decision = this.#guard.mayKeep(target);
    return decision.allowed ? (this.#inner.mayKeep?.(target) ?? decision) : decision;
  }

  mayReceive(topic: TopicName): boolean {
    return this.#guard.mayReceive(topic) && this.#inner.mayReceive(topic);
  }

  hides(topic: TopicName): boolean {
    return this.#guard.hides(topic) || this.#inner.hides?.(topic) === true;
  }
}
