// A SUBSCRIBE that the store does not admit waits on its open connection. Clients such as MQTT.js repeat it neither
// after a refusal, nor after a reconnect that finds their session. The client's messages and acknowledgements are still
// handled, because its own queue may be what fills the store.
import { clientFields, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { handleInSteps, type PacketSteps } from "../input/packet-steps.ts";
import { Hold } from "../state.ts";

/** The handlers of a client's SUBSCRIBE and UNSUBSCRIBE packets that wait, in order. */
export interface WaitingSubscribes {
  readonly handlers: PacketSteps[];
  /** The memory of the packets that have arrived behind the first. */
  bytes: number;
}

const waitingBytesMax = 128 * 1024;
const handlerBytes = 512;

/** Handles a SUBSCRIBE or UNSUBSCRIBE of `bytes` bytes after those that wait. */
export function handleInOrder(connection: Connection, steps: PacketSteps, bytes: number): void {
  const waiting = connection.context.waitingSubscribes.get(connection);
  if (waiting === undefined) return handleInSteps(connection, steps);
  waiting.bytes += handlerBytes + bytes;
  if (waiting.bytes <= waitingBytesMax) return void waiting.handlers.push(steps);
  throw new ProtocolError(ReasonCode.serverBusy, "4.13", "too many subscriptions wait for the store");
}

/** Runs `retry` when the store admits data again. It checks the rights again, which may have changed. */
export function retryWhenAdmitted(connection: Connection, retry: PacketSteps): void {
  const { waitingSubscribes, dependencies } = connection.context;
  const waiting = waitingSubscribes.get(connection);
  if (waiting !== undefined) return void waiting.handlers.unshift(retry);
  dependencies.logger.info("subscription waits for the store", clientFields(connection.clientId));
  const handlers = [retry];
  waitingSubscribes.set(connection, { handlers, bytes: 0 });
  return handleInSteps(connection, handleWaiting(connection, handlers), Hold.nothing);
}

function* handleWaiting(connection: Connection, handlers: PacketSteps[]): PacketSteps {
  const { awaitingAdmission, dependencies } = connection.context;
  const { journal, loop } = dependencies;
  for (let steps = handlers.shift(); steps !== undefined; steps = handlers.shift()) {
    while (!journal.acceptsData) {
      yield new Promise<void>((resolve) => awaitingAdmission.set(connection, resolve)).then(() => loop.wake());
    }
    yield* steps;
    // A hook may have disconnected the client.
    if (connection.isOver) return;
  }
  connection.context.waitingSubscribes.delete(connection);
}
