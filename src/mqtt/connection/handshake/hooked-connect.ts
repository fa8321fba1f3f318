import { attemptOf, type ConnectAttempt, hookFailureOf, type HookPoint } from "../../hooks/mod.ts";
import { type ConnectPacket, PacketType, type SubscribeEntry } from "../../../foundation/protocol/mod.ts";
import type { Session } from "../../session/mod.ts";
import { failureIn } from "../failure-code.ts";
import { ConnectedClient } from "../connected-client.ts";
import type { Connection } from "../connection.ts";
import type { ConnectionEnd } from "../context.ts";
import { ConnectRefused } from "../close.ts";
import { type PacketSteps, resultOf } from "../input/packet-steps.ts";

/**
 * Runs the `beforeConnect` hooks and returns the modified CONNECT. `packet` must own its bytes.
 * @throws ConnectRefused if a hook rejects the client
 */
export function* changedByHooks(
  connection: Connection,
  packet: ConnectPacket,
  point: HookPoint<"beforeConnect">,
): PacketSteps<ConnectPacket> {
  const { channel, listener } = connection;
  const attempt = attemptOf({
    ...packet,
    connect: packet,
    upgrade: channel.upgrade,
    peer: channel.peer,
    listener: listener.name,
  });
  const verdict = yield* resultOf(connection.context.dependencies.hooks.decide(point, attempt));
  if (verdict === null) return changed(packet, attempt);
  const { reasonCode, reason = "a hook refused the connection" } = verdict;
  const kind = hookFailureOf(verdict) === null ? "final" : "temporary";
  throw new ConnectRefused(failureIn(PacketType.connack, reasonCode), reason, reason, kind);
}

/** The `afterConnect` hooks of a connection. */
export interface ConnectHooks {
  /** The subscriptions that the broker has made for the connection so far. */
  readonly subscriptions: readonly SubscribeEntry[];
  /** Resolves when the hooks have finished and their requests are carried out: to false if a hook has failed. */
  readonly finished: Promise<boolean>;
}

/**
 * Reports an accepted connection to the checks of its will and to the `afterConnect` hooks, if there are any.
 * @param onSubscribed called with the subscriptions so far, after each subscription that the broker makes meanwhile
 */
export function notifyConnected(
  connection: Connection,
  session: Session,
  sessionPresent: boolean,
  onSubscribed?: (subscriptions: readonly SubscribeEntry[]) => void,
): ConnectHooks | null {
  const { willChecks, loginSubscriptions, dependencies } = connection.context;
  const { hooks } = dependencies;
  willChecks.recordSender(connection, session);
  if (hooks.afterConnect === null) return null;
  const subscriptions: SubscribeEntry[] = [];
  const running: Promise<boolean>[] = [];
  loginSubscriptions.set(connection, (entry) => {
    subscriptions.push(entry);
    onSubscribed?.(subscriptions);
  });
  hooks.observe(hooks.afterConnect, { client: new ConnectedClient(connection), sessionPresent }, null, running);
  return { subscriptions, finished: finishHooks(connection, running) };
}

async function finishHooks(connection: Connection, running: readonly Promise<boolean>[]): Promise<boolean> {
  const results = await Promise.all(running);
  // At the end of a turn, the requests of hooks precede the background work.
  await new Promise<void>((resolve) =>
    connection.context.dependencies.loop.workLater(() => {
      resolve();
      return true;
    }),
  );
  connection.context.loginSubscriptions.delete(connection);
  return !results.includes(false);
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
