// A client's acknowledgements of the messages that its session has sent.
import { clientFields, isFailure, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { HookMessage } from "../../hooks/mod.ts";
import type { Mailbox } from "./mailbox.ts";
import { OutState } from "./outbox.ts";

/** PUBACK from the client, with any reason code: a failure ends the exchange as well [MQTT-4.4.0-2]. */
export function takePuback(mailbox: Mailbox, packetId: number, reasonCode: number = ReasonCode.success): void {
  const { outbox } = mailbox;
  const position = findAcknowledged(mailbox, packetId, OutState.awaitsPuback);
  if (outbox === null || position < 0) return;
  notifyHooks(mailbox, position, 1, reasonCode);
  mailbox.durable?.awaitedAcks?.settle(outbox.sequence(position), "confirmed");
  mailbox.finish(outbox, position);
}

/** Handles PUBREC. Returns the reason code for PUBREL, or null if no PUBREL is sent [MQTT-4.3.3-4]. */
export function takePubrec(mailbox: Mailbox, packetId: number, reasonCode: number): ReasonCode | null {
  const failed = isFailure(reasonCode);
  const { outbox } = mailbox;
  const position = findAcknowledged(mailbox, packetId, OutState.awaitsPubrec, OutState.awaitsPubcomp);
  const state = outbox === null || position < 0 ? OutState.done : outbox.state(position);
  if (outbox !== null && state === OutState.awaitsPubrec) {
    notifyHooks(mailbox, position, 2, reasonCode);
    if (failed) {
      mailbox.finish(outbox, position);
      return null;
    }
    mailbox.durable?.acknowledged(outbox, position);
    outbox.received(position);
    return ReasonCode.success;
  }
  // The identifier may belong to a message that is not loaded from the store yet.
  if (failed || mailbox.unloaded > 0) return null;
  // A duplicate PUBREC gets another PUBREL. An unknown identifier gets an error code (section 3.6.2.1).
  return state === OutState.awaitsPubcomp ? ReasonCode.success : ReasonCode.packetIdentifierNotFound;
}

/** PUBCOMP from the client. */
export function takePubcomp(mailbox: Mailbox, packetId: number): void {
  const { outbox } = mailbox;
  const position = findAcknowledged(mailbox, packetId, OutState.awaitsPubcomp);
  if (outbox === null || position < 0) return;
  mailbox.finish(outbox, position);
}

/**
 * Returns the position of the acknowledged message, whose state must be one of the two states; -1 if there is none.
 * @throws ProtocolError 0x82 if the acknowledgement type does not match the message [MQTT-4.8.0-1 of 3.1.1]
 */
function findAcknowledged(mailbox: Mailbox, packetId: number, valid: OutState, alsoValid: OutState = valid): number {
  const position = mailbox.outbox?.find(packetId) ?? -1;
  const state = position < 0 ? valid : mailbox.outbox?.state(position);
  if (state === valid || state === alsoValid) return position;
  const reason = "unexpected acknowledgement type for this packet identifier";
  throw new ProtocolError(ReasonCode.protocolError, "MQTT-4.13.1-1", reason);
}

function notifyHooks(mailbox: Mailbox, position: number, qos: 1 | 2, reasonCode: number): void {
  const { hooks } = mailbox.context;
  if (hooks.acknowledged === null) return;
  const outbox = mailbox.openOutbox();
  const publication = outbox.publication(position);
  const message = publication === null ? null : new HookMessage(publication, null);
  // The codec has already validated the reason code.
  const ack = { packetId: outbox.packetId(position), qos, reasonCode: reasonCode as ReasonCode, message };
  hooks.observe(hooks.acknowledged, { ...clientFields(mailbox.clientId), ...ack }, message);
}
