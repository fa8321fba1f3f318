// A queue does not record which subscription each message came from, and that subscription may have ended. The messages
// of a session that has changed its user are therefore checked when they are sent.
import {
  localName,
  type Qos,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { decideSubscribe, isInconclusive } from "./access-chain.ts";

const decisionsMax = 1000;
const retryMilliseconds = 1000;

/** Allows a message if a current subscription matches its topic, or if the client may subscribe to that topic. */
export class InheritedMessages {
  /** False if the user is the same, and has lost a subscription. */
  readonly isOfOtherUser: boolean;
  readonly #connection: Connection;
  readonly #decisions = new Map<TopicName, boolean>();
  #state: "idle" | "asking" | "unavailable" = "idle";

  constructor(connection: Connection, queuedFor: "otherUser" | "sameUser" = "otherUser") {
    this.isOfOtherUser = queuedFor === "otherUser";
    this.#connection = connection;
  }

  /** Null: not known yet, and the connection is pumped later. QoS 0 does not wait during an outage. */
  decide(topic: TopicName, qos: Qos): boolean | null {
    const known = this.#decisions.get(topic);
    if (known === true) return true;
    if (this.#isSubscribed(topic)) return this.#remember(topic, { allowed: true });
    if (known === false) return false;
    if (this.#state === "idle") void this.#ask(topic);
    return this.#state === "unavailable" && qos === 0 ? false : null;
  }

  #isSubscribed(topic: TopicName): boolean {
    for (const { node } of this.#connection.session?.subscriptions ?? [])
      if (topicMatches(localName(node.filter), localName(topic))) return true;
    return false;
  }

  async #ask(topic: TopicName): Promise<void> {
    const connection = this.#connection;
    this.#state = "asking";
    // A hook can publish or disconnect, so it must not run inside the send queue.
    await Promise.resolve();
    const filter = localName<string>(topic) as TopicFilter;
    const decision = await decideSubscribe(connection, { filter, shareName: null }, 1);
    if (isInconclusive(decision)) {
      this.#enter("unavailable");
      connection.context.dependencies.loop.after(retryMilliseconds, () => this.#enter("idle"));
      return;
    }
    this.#remember(topic, decision);
    this.#enter("idle");
  }

  #enter(state: "idle" | "unavailable"): void {
    this.#state = state;
    if (!this.#connection.isOver) this.#connection.pumpLater();
  }

  #remember(topic: TopicName, { allowed }: { readonly allowed: boolean }): boolean {
    if (this.#decisions.size >= decisionsMax) this.#decisions.clear();
    this.#decisions.set(topic, allowed);
    return allowed;
  }
}
