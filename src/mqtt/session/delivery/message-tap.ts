import type { Publication } from "../../../storage/store/mod.ts";
import type { PublishOutcome } from "./dispatcher.ts";

/** Observes messages while a client or topic is traced. Arguments are valid only during the call. */
export interface MessageTap {
  /** A message was published on this shard, by a client or the broker itself. */
  published(publication: Publication): void;
  /** The message was routed to all local subscribers. @param outcome null if routing threw */
  routed(publication: Publication, outcome: PublishOutcome | null): void;
  /**
   * A message was sent to a client.
   * @param flags the low four bits of its fixed header
   */
  sent(clientId: string, publication: Publication, flags: number): void;
}
