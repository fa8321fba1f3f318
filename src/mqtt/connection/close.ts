// Closes connections, and maps errors to CONNACK or DISCONNECT packets.
import { errorStack } from "../../foundation/base/mod.ts";
import {
  type ConnackPacket,
  type DisconnectPacket,
  isFailure,
  noProperties,
  type Properties,
  ProtocolError,
  ReasonCode,
} from "../../foundation/protocol/mod.ts";
import { Limit } from "../session/mod.ts";
import type { Connection } from "./connection.ts";
import { sendPacket } from "./output/send-packet.ts";
import { logClosedByBroker, reportRefused } from "./access/report-denial.ts";

/** Milliseconds that a peer has to close its side after we closed ours. */
export const lingerMilliseconds = 5000;

/**
 * * `final`: will still apply in a minute, or is a hook's own decision. The client gets a CONNACK.
 * * `temporary`: the CONNECT is retried briefly, and the connection is then closed: see `temporary-refusals.ts`.
 * * `superseded`: closed like `temporary`, but a retry would take over the client's newer connection.
 */
export type RefusalKind = "final" | "temporary" | "superseded";

/** The codes that describe the state of the broker, and not the client's request. */
const temporaryCodes: ReadonlySet<ReasonCode> = new Set([
  ReasonCode.serverUnavailable,
  ReasonCode.serverBusy,
  ReasonCode.quotaExceeded,
  ReasonCode.connectionRateExceeded,
]);

/** Rejects a CONNECT that is valid under the protocol [MQTT-3.2.2-7]. */
export class ConnectRefused extends ProtocolError {
  /** The Reason String sent to the client. */
  readonly clientReason: string;
  readonly kind: RefusalKind;

  /**
   * @param reason the logged reason; defaults to `clientReason`
   * @param kind by default, the reason code decides
   */
  constructor(reasonCode: ReasonCode, clientReason: string, reason: string = clientReason, kind?: RefusalKind) {
    super(reasonCode, "MQTT-3.2.2-7", reason);
    this.clientReason = clientReason;
    this.kind = kind ?? (temporaryCodes.has(reasonCode) ? "temporary" : "final");
  }
}

/**
 * Closes a connection after an error in packet handling. This is the only place that responds to protocol errors. Any
 * other error is an internal error, and affects only this connection.
 */
export function closeOnError(connection: Connection, error: unknown): void {
  const { statistics, dependencies } = connection.context;
  const clientId = connection.session?.clientId;
  if (error instanceof ConnectRefused) {
    refuseConnect(connection, error);
    return;
  }
  if (error instanceof ProtocolError) {
    statistics.protocolErrors++;
    if (error.reasonCode === ReasonCode.packetTooLarge) statistics.reached(Limit.packetSize);
    if (error.reasonCode === ReasonCode.receiveMaximumExceeded) statistics.reached(Limit.inflight);
    const { rule, message, reasonCode } = error;
    connection.context.debug("protocol error", () => ({
      address: connection.channel.remoteAddress,
      clientId,
      rule,
      message,
      reasonCode,
    }));
    if (connection.phase === "open") closeConnection(connection, reasonCode, message);
    else refuseConnect(connection, { reasonCode, message, clientReason: message, kind: "final" });
    return;
  }
  const text = errorStack(error);
  const address = connection.channel.remoteAddress;
  dependencies.logger.error("internal error while handling a client; closing the connection", {
    address,
    clientId,
    error: text,
  });
  closeConnection(connection, ReasonCode.implementationSpecificError);
}

/** Runs a callback that has no other error handler, so that an error closes the connection, not the process. */
export function guarded(connection: Connection, run: () => void): void {
  try {
    run();
  } catch (error) {
    closeOnError(connection, error);
  }
}

/**
 * Rejects a CONNECT and closes the connection [MQTT-3.2.2-7]. `clientReason` is sent and `message` is logged. No
 * CONNACK is sent for a temporary refusal, or if the client's protocol version has no matching code.
 */
function refuseConnect(
  connection: Connection,
  refusal: Pick<ConnectRefused, "reasonCode" | "clientReason" | "message" | "kind">,
): void {
  const { reasonCode, clientReason, message, kind } = refusal;
  if (connection.isOver) return;
  const { statistics } = connection.context;
  // The client has its newer connection, so the operator has no problem to solve.
  if (kind === "superseded") statistics.takeovers++;
  else statistics.connectionsRefused++;
  reportRefused(connection, reasonCode, message);
  const isAnswered = kind === "final" || connection.context.settings.reportsTemporaryRefusals;
  const properties: Properties = connection.version === 5 ? { reasonString: clientReason } : noProperties;
  // [MQTT-3.2.2-6]
  const connack: ConnackPacket = { type: "connack", sessionPresent: false, reasonCode, properties };
  if (isAnswered && mayRespond(connection, reasonCode)) sendPacket(connection, connack);
  closeConnection(connection, null);
}

/** Closes a connection that has not sent enough data for a response. */
export function abortConnect(connection: Connection, reason: string): void {
  reportRefused(connection, null, reason);
  closeConnection(connection, null);
}

/** [MQTT-3.1.0-1] No response is sent before a CONNECT has been recognized. */
function mayRespond(connection: Connection, reasonCode: ReasonCode): boolean {
  if (connection.input.connectBytes === 0) return false;
  // [MQTT-3.1.4-1 of 3.1.1] A malformed CONNECT gets no response: none of the return codes 1 to 5 applies.
  return connection.version === 5 || reasonCode !== ReasonCode.malformedPacket;
}

/** A reason for closing a connection, with the server that the client should use instead (MQTT 5.0 section 4.11). */
export interface Redirect {
  readonly reason: string;
  readonly serverReference: string | undefined;
}

/** Closes a connection. If `reasonCode` is null, no DISCONNECT is sent. `received` is the client's own DISCONNECT. */
export function closeConnection(
  connection: Connection,
  reasonCode: ReasonCode | null,
  cause?: string | Redirect,
  received?: DisconnectPacket,
): void {
  if (connection.isOver) return;
  const reason = typeof cause === "object" ? cause.reason : cause;
  // [MQTT-3.14.0-1] DISCONNECT is sent only after a successful CONNACK, and only in MQTT 5.0.
  const accepted = connection.phase === "open" && !connection.connackWaits && connection.leftover?.hasEnded !== true;
  if (accepted && connection.version === 5 && reasonCode !== null) {
    // [MQTT-3.14.4-1] No packet follows DISCONNECT, but releasing the messages behind a retained replay can send some.
    if (!releaseLive(connection)) return;
    sendDisconnect(connection, reasonCode, cause);
  }
  if (connection.phase === "open" && received === undefined && reasonCode !== null && isFailure(reasonCode)) {
    if (reasonCode !== ReasonCode.serverShuttingDown && typeof cause !== "object")
      logClosedByBroker(connection, reasonCode, reason ?? "no reason given");
  }
  const code = received?.reasonCode ?? reasonCode;
  const why = received?.properties.reasonString ?? reason;
  connection.leaveSession({ reasonCode: code, reason: why ?? "", byClient: received !== undefined });
  connection.beginClosing();
}

/** Passes the held live messages to the session. Returns false if sending them has closed the connection. */
function releaseLive(connection: Connection): boolean {
  if (connection.session !== null) connection.live?.leave(connection.session);
  return !connection.isOver;
}

/** The Reason String of a takeover. */
export const takenOverReason = "another connection uses the same client identifier";

/** Reports a takeover to a client whose connection stays open for its leftover input. */
export function sendTakenOver(connection: Connection): void {
  if (connection.version === 5) sendDisconnect(connection, ReasonCode.sessionTakenOver, takenOverReason);
  logClosedByBroker(connection, ReasonCode.sessionTakenOver, takenOverReason);
}

function sendDisconnect(connection: Connection, reasonCode: ReasonCode, cause: string | Redirect | undefined): void {
  const { reason, serverReference } = typeof cause === "object" ? cause : { reason: cause, serverReference: undefined };
  const explained: Properties = reason === undefined ? noProperties : { reasonString: reason };
  const properties = serverReference === undefined ? explained : { ...explained, serverReference };
  const isSent = sendPacket(connection, { type: "disconnect", reasonCode, properties });
  if (!isSent && serverReference !== undefined) sendDisconnect(connection, reasonCode, reason);
}
