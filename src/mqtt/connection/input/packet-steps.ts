import { closeOnError } from "../close.ts";
import type { Connection } from "../connection.ts";
import { Hold } from "../state.ts";

/** A callback-based wait that, unlike a promise, resumes synchronously. Calls `resume` once, now or later. */
export type Continuation<Value> = (resume: (result: Value) => void) => void;

/**
 * A packet handler that may have to wait. It is written sequentially and yields what it waits for:
 *
 *     const verdict = yield* awaitResult(promise);
 *     yield yieldToOthers;
 *
 * Meanwhile the client's later packets are buffered, and other clients are not blocked. If the connection closes first,
 * the generator is abandoned, so it must not rely on `finally`.
 */
export type PacketSteps<Result = void> = Generator<Promise<unknown> | Continuation<unknown> | null, Result, unknown>;

/** Yielded by long-running handlers to let other clients run. */
export const yieldToOthers: null = null;

/** Waits for a promise or callback and returns its result. */
export function* awaitResult<Value>(result: Promise<Value> | Continuation<Value>): PacketSteps<Value> {
  return (yield result) as Value;
}

/** Returns the result of a hook or a check, and waits only if it is a promise. */
export function* resultOf<Value>(result: Value | Promise<Value>): PacketSteps<Value> {
  return result instanceof Promise ? ((yield result) as Value) : result;
}

/** Like {@link awaitResult} before CONNACK, but notices if the client disconnects: see `Hold.login`. */
export function* awaitLogin<Value>(connection: Connection, pending: Promise<Value>): PacketSteps<Value> {
  connection.input.hold(Hold.login);
  // An earlier wait of this CONNECT has paused the channel.
  if (connection.input.readsAhead) connection.channel.resume();
  const result = yield* awaitResult(pending);
  connection.channel.pause();
  connection.input.release(Hold.login);
  return result;
}

/**
 * Runs a handler for the current packet, pausing input until it completes.
 * @param hold with `Hold.nothing`, the client's other packets are handled concurrently
 * @throws errors from before the first wait; later errors close the connection
 */
export function handleInSteps(connection: Connection, steps: PacketSteps, hold: Hold = Hold.packet): void {
  advance(connection, steps, hold, undefined);
}

/** Runs the handler until it completes (returns true) or waits (returns false). */
function advance(connection: Connection, steps: PacketSteps, hold: Hold, result: unknown): boolean {
  const { done, value: awaited } = steps.next(result);
  if (done === true) return true;
  connection.input.hold(hold);
  if (awaited === yieldToOthers) resumeLater(connection, steps, hold, undefined);
  else if (typeof awaited === "function") awaited((later) => resume(connection, steps, hold, later));
  else {
    awaited.then(
      (later) => (mustWait(connection) ? resumeLater : resume)(connection, steps, hold, later),
      (error: unknown) => {
        if (!isAbandoned(connection, hold)) closeOnError(connection, error);
      },
    );
  }
  return false;
}

/** If many results arrive together, the rest wait once the turn is long. Connecting clients never wait. */
function mustWait({ phase, context }: Connection): boolean {
  return phase === "open" && context.turn.isLong;
}

function resumeLater(connection: Connection, steps: PacketSteps, hold: Hold, result: unknown): void {
  connection.context.dependencies.loop.workLater(() => {
    resume(connection, steps, hold, result);
    return true;
  });
}

/** True if the connection has closed during the wait, or has lost the session that the handler would change. */
function isAbandoned(connection: Connection, hold: Hold): boolean {
  return connection.isOver || (connection.leftover !== null && hold !== Hold.publish && hold !== Hold.shards);
}

function resume(connection: Connection, steps: PacketSteps, hold: Hold, result: unknown): void {
  if (isAbandoned(connection, hold)) return;
  connection.context.dependencies.journal.begin();
  try {
    if (!advance(connection, steps, hold, result)) return;
  } catch (error) {
    closeOnError(connection, error);
  }
  connection.input.release(hold);
}
