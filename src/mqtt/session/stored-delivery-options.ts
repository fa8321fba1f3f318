import { parseFilter } from "../../foundation/protocol/mod.ts";
import type { DeliveryOptions } from "../router/mod.ts";
import type { StoredMessage } from "../../storage/store/mod.ts";
import type { Session } from "./session.ts";

const ownOptions: DeliveryOptions = { identifiers: null, group: null, retainAsPublished: false };

/** Returns the delivery options of a stored message. Its shared group may no longer exist. */
export function deliveryOptionsOf(session: Session, message: StoredMessage): DeliveryOptions {
  const { identifiers, shared, retainAsPublished } = message;
  if (identifiers === null && shared === "" && !retainAsPublished) return ownOptions;
  const target = shared === "" ? null : parseFilter(shared);
  const group = target === null ? null : (session.subscriptions.get(target)?.group ?? null);
  return { identifiers, group, retainAsPublished };
}
