import type { AuthenticationRequest, Verdict } from "../../security/authentication/mod.ts";
import type { Peer } from "../../foundation/base/mod.ts";
import { type Accepted, type ConnectAttempt, hookFailureOf, type HookPoint, type Refused } from "../hooks/mod.ts";
import { type ConnectPacket, PacketType } from "../../foundation/protocol/mod.ts";
import type { ArmedWill, Session } from "../session/mod.ts";
import { failureIn } from "./failure-code.ts";
import { ConnectedClient } from "./connected-client.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionEnd } from "./context.ts";
import { ConnectRefused } from "./close.ts";
import { type PacketSteps, resultOf } from "./packet-steps.ts";
import { withPeer } from "./principal.ts";
import { authorizeByHooks } from "./authorize-target.ts";

/**
 * Runs the `beforeConnect` hooks and returns the modified CONNECT. `packet` must own its bytes.
 * @throws ConnectRefused if a hook rejects the client
 */
export function* changedByHooks(
  connection: Connection,
  packet: ConnectPacket,
  point: HookPoint<"beforeConnect">,
): PacketSteps<ConnectPacket> {
  const attempt = attemptOf(connection, packet);
  const verdict = yield* resultOf(connection.context.dependencies.hooks.decide(point, attempt));
  if (verdict !== null) throw refusedByHook(verdict, refusedText);
  return changed(packet, attempt);
}

/** Runs the `authenticate` hooks, and falls back to the listener's authenticators if they return no verdict. */
export function authenticateByHooks(
  connection: Connection,
  packet: ConnectPacket,
  point: HookPoint<"authenticate">,
  request: AuthenticationRequest,
): Verdict | Promise<Verdict> {
  const attempt = attemptOf(connection, packet);
  const { hooks } = connection.context.dependencies;
  const { authenticator } = connection.listener;
  const { clientId, userName, listener, tenant, isWaiting = (): boolean => true } = request;
  const own = withPeer(connection, { isWaiting, clientId, userName, password: attempt.password, listener, tenant });
  const resolveVerdict = (verdict: Accepted | Refused | null): Verdict | Promise<Verdict> => {
    if (verdict === null) return authenticator.authenticate(own);
    if (verdict.kind === "accepted")
      return { ...verdict, userName: verdict.userName === undefined ? userName : verdict.userName };
    const reasonCode = failureIn(PacketType.connack, verdict.reasonCode);
    const reason = verdict.reason ?? refusedText;
    const isUncertain = hookFailureOf(verdict) !== null;
    return { kind: "refused", reasonCode, reason, told: reason, isUncertain, isFinal: !isUncertain };
  };
  const answer = hooks.decide(point, attempt);
  return answer instanceof Promise ? answer.then(resolveVerdict) : resolveVerdict(answer);
}

/**
 * Runs the `authorizePublish` hooks for the client's will.
 * @throws ConnectRefused if a hook rejects the will
 */
export function* authorizeWill(connection: Connection, will: ArmedWill): PacketSteps {
  const { topic, qos, retain } = will.publication;
  const client = new ConnectedClient(connection);
  const right = { client, topic: topic.name, qos, retain, will: true };
  const verdict = yield* resultOf(authorizeByHooks(connection.context.dependencies.hooks, right));
  if (verdict !== null) throw refusedByHook(verdict, "a hook refused the will");
}

function refusedByHook(verdict: Refused, otherwise: string): ConnectRefused {
  const { reasonCode, reason = otherwise } = verdict;
  const kind = hookFailureOf(verdict) === null ? "final" : "temporary";
  return new ConnectRefused(failureIn(PacketType.connack, reasonCode), reason, reason, kind);
}

/** Reports an accepted connection to the checks of its will and to the `afterConnect` hooks. */
export function notifyConnected(connection: Connection, session: Session, sessionPresent: boolean): void {
  const { hooks } = connection.context.dependencies;
  connection.context.willChecks.recordSender(connection, session);
  if (hooks.afterConnect === null) return;
  hooks.observe(hooks.afterConnect, { client: new ConnectedClient(connection), sessionPresent });
}

/** Reports the end of an accepted connection to flows and to the `disconnected` hooks. */
export function notifyDisconnected(connection: Connection, session: Session, end: ConnectionEnd): void {
  connection.context.willChecks.recordSender(connection, session);
  connection.context.events?.disconnected(connection, session, end);
  const { hooks } = connection.context.dependencies;
  if (hooks.disconnected === null) return;
  const { reasonCode, reason = "" } = end;
  const takenOver = end.takenOverBy !== undefined;
  const client = new ConnectedClient(connection);
  hooks.observe(hooks.disconnected, { client, reasonCode, reason, takenOver });
}

const refusedText = "a hook refused the connection";

function attemptOf(connection: Connection, packet: ConnectPacket): ConnectAttempt {
  const { clientId, userName, password, cleanStart, keepAlive, will, version, properties } = packet;
  return {
    clientId,
    userName,
    password: password === null ? null : Buffer.from(password),
    cleanStart,
    keepAlive,
    sessionExpirySeconds: null,
    will: will === null ? null : { topic: will.topic, qos: will.qos, retain: will.retain },
    protocolVersion: version,
    get remoteAddress(): string {
      return connection.channel.remoteAddress;
    },
    get peer(): Peer {
      return connection.channel.peer;
    },
    listener: connection.listener.name,
    properties,
  };
}

function changed(packet: ConnectPacket, attempt: ConnectAttempt): ConnectPacket {
  const { clientId, userName, password, cleanStart } = attempt;
  const sessionExpirySeconds = integerSeconds(attempt.sessionExpirySeconds);
  const { properties } = packet;
  return {
    ...packet,
    clientId,
    userName,
    password,
    cleanStart,
    // Only MQTT 5.0 can inform the client of a different Keep Alive.
    keepAlive: packet.version === 5 ? (integerSeconds(attempt.keepAlive) ?? packet.keepAlive) : packet.keepAlive,
    will: attempt.will === false || attempt.will === null ? null : packet.will,
    properties:
      sessionExpirySeconds === null ? properties : { ...properties, sessionExpiryInterval: sessionExpirySeconds },
  };
}

/** Rounds a duration from a hook up, because 0 has a special meaning. Returns null for an invalid value. */
function integerSeconds(seconds: number | null): number | null {
  return seconds !== null && seconds >= 0 ? Math.ceil(seconds) : null;
}
