// The format of the inbox entries with which two slots hand over a stored session.
import type { SavedSubscription } from "../../session/mod.ts";
import type { ForwardedMessage, Publication } from "../../../storage/store/mod.ts";
import { BatchReader } from "../link/batch-reader.ts";
import { BatchWriter } from "../link/batch-writer.ts";
import type { ClaimName } from "./peers.ts";
import { readSubscriptions, writeSubscriptions } from "./state-record.ts";

/** A session that its owner offers to a claiming shard. */
export interface SessionOffer {
  /** The session's number in the store; 0 if it is not stored. */
  readonly stored: number;
  readonly subscriptions: readonly SavedSubscription[];
}

/** The content of a request entry. */
export interface HandoffRequest extends ClaimName, SessionOffer {
  /** The slot that has offered the session. */
  readonly owner: number;
}

export function writeOffer(writer: BatchWriter, { stored, subscriptions }: SessionOffer): void {
  writer.number(stored);
  writeSubscriptions(writer, subscriptions);
}

/** Reads what {@link writeOffer} wrote. */
export function readOffer(reader: BatchReader): SessionOffer {
  return { stored: reader.number(), subscriptions: readSubscriptions(reader) };
}

/** Begins the content of a request, transfer, refusal or will fence entry. */
export function beginEntry({ clientId, timestamp }: ClaimName): BatchWriter {
  const writer = new BatchWriter();
  writer.text(clientId);
  writer.number(timestamp);
  return writer;
}

/** Reads what {@link beginEntry} wrote, and returns a reader for the rest. */
export function openEntry(entry: ForwardedMessage): ClaimName & { readonly reader: BatchReader } {
  const reader = new BatchReader((entry.publication as Publication).payload);
  return { clientId: reader.text(), timestamp: reader.number(), reader };
}

/** Returns the content of a request entry. */
export function writeRequest(request: HandoffRequest): BatchWriter {
  const writer = beginEntry(request);
  writer.short(request.owner);
  writeOffer(writer, request);
  return writer;
}

/** Reads what {@link writeRequest} wrote. */
export function readRequest(entry: ForwardedMessage): HandoffRequest {
  const { clientId, timestamp, reader } = openEntry(entry);
  return { clientId, timestamp, owner: reader.short(), ...readOffer(reader) };
}
