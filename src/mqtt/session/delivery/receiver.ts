import type { Subscriber, Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";

/** A delivery target: a client's session or an in-process subscriber. */
export interface Receiver extends Subscriber {
  /**
   * Delivers a message that matched one of the receiver's subscriptions.
   * @param retain the RETAIN flag to send
   */
  deliver(publication: Publication, subscription: Subscription, retain: boolean): void;
}
