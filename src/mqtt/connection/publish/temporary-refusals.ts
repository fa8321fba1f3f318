// Many clients never reconnect after a refusing CONNACK, and MQTT 3.x cannot refuse a PUBLISH. But clients reconnect
// and resend after a close. So a request that cannot be served for now waits briefly, and then its connection closes.
import type { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Discard, DropReason } from "../../session/mod.ts";
import { closeConnection, ConnectRefused, guarded } from "../close.ts";
import type { Connection } from "../connection.ts";
import { awaitLogin, type PacketSteps } from "../input/packet-steps.ts";
import { reportRefused } from "../access/report-denial.ts";

/** The default reconnect delay of common clients, so that waiting causes no more attempts than closing would. */
export const pauseMilliseconds = 1000;

/** No retry is scheduled later than this after CONNECT. Some clients wait only four seconds for CONNACK. */
const retryMillisecondsMax = 2500;
const attemptsMax = 1 + Math.ceil(retryMillisecondsMax / pauseMilliseconds);

/** Maximum number of waiting CONNECTs per shard. Further connections are closed at once. */
export const waitingConnectsMax = 1000;

/** When a waiting CONNECT arrived. Its peer may be gone without a close, and connect again during the wait. */
export interface Arrival {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** A claim timestamp of that time for each attempt, so that other shards see a newer connection as newer. */
  readonly timestamps: (number | undefined)[];
}

/** Returns true if a CONNECT has waited, and a later CONNECT on this shard has got the session. */
export function isOvertaken(connection: Connection, clientId: string): boolean {
  const { arrivals, dependencies } = connection.context;
  const own = arrivals.get(connection);
  const holder = dependencies.sessions.get(clientId)?.writer ?? null;
  return own !== undefined && holder !== null && (arrivals.get(holder)?.at ?? holder.connectedAt ?? 0) > own.at;
}

/** Runs a part of a CONNECT, and repeats it for a short time while it throws a temporary refusal. */
export function* withRetries<Result>(
  connection: Connection,
  attempt: (isRetry: boolean) => PacketSteps<Result>,
): PacketSteps<Result> {
  const { context, enhanced, limits } = connection;
  const { lastReceived } = connection.input;
  const lastRetry = Math.min(retryMillisecondsMax, limits.connectTimeoutMilliseconds - 2 * pauseMilliseconds);
  for (let isRetry = false; ; isRetry = true) {
    try {
      return yield* attempt(isRetry);
    } catch (error) {
      if (!(error instanceof ConnectRefused) || error.kind !== "temporary") throw error;
      if (context.settings.reportsTemporaryRefusals || context.waitingConnects >= waitingConnectsMax) throw error;
      // An AUTH exchange that this attempt has begun cannot be repeated.
      if (connection.enhanced !== enhanced || context.turn.now - lastReceived > lastRetry) throw error;
      yield* awaitLogin(connection, pauseConnect(connection, error));
      // A client that has not waited for CONNACK may have left, and must not take over its own next connection.
      if (connection.input.partial !== null) throw error;
    }
  }
}

function pauseConnect(connection: Connection, refusal: ConnectRefused): Promise<void> {
  const { context } = connection;
  const { claims, loop } = context.dependencies;
  if (!context.arrivals.has(connection)) {
    const timestamps = Array.from({ length: attemptsMax }, () => claims?.claimClock.tick());
    context.arrivals.set(connection, { at: Math.floor(loop.wallTime()), timestamps });
  }
  context.waitingConnects++;
  return new Promise((resolve) => {
    loop.after(pauseMilliseconds, () => {
      loop.wake();
      context.waitingConnects--;
      // The reason is also logged for a client that has given up.
      if (connection.isOver) reportRefused(connection, refusal.reasonCode, refusal.message);
      resolve();
    });
  });
}

/** Why a PUBLISH is refused. */
export interface Refusal extends Discard {
  readonly reasonCode: ReasonCode;
  /** The Reason String for the client, which may quote its payload. Default: `reason`. */
  readonly reasonString?: string;
}

/** Why a PUBLISH cannot be accepted for now. */
export interface PublishRefusal extends Refusal {
  /** How the later messages of a paused publisher are counted. */
  readonly dropReason: DropReason;
}

/**
 * Accepts no further QoS 1 or 2 message from a 3.x client, and closes its connection after a pause, so that it resends
 * in order. Its other packets are still handled. For a cause that may last, see `refused-topics.ts`.
 */
export function pausePublisher(connection: Connection, refusal: PublishRefusal): void {
  if (connection.input.state.refusal !== null) return;
  connection.input.refuse(refusal);
  const { loop } = connection.context.dependencies;
  loop.after(pauseMilliseconds, () => {
    loop.wake();
    guarded(connection, () => closeForResend(connection, refusal));
  });
}

/** A client that has left resends nothing. Its connection ends after the QoS 0 messages that still wait. */
export function closeForResend(connection: Connection, { reasonCode, reason }: PublishRefusal): void {
  const { isCloseDeferred, limiter } = connection.input;
  if (!isCloseDeferred && limiter?.hasDisconnect !== true) closeConnection(connection, reasonCode, reason);
}
