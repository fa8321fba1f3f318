import {
  type Client,
  type EventOf,
  type ObservingPoint,
  type ReadonlyMessage,
  plainClient,
} from "../../mqtt/hooks/mod.ts";
import { type PlainMessage, plainMessage, readMessage } from "./plain-message.ts";

/** An observer event as plain values that can be posted to another thread. */
export type PlainEvent = Readonly<Record<string, unknown>>;

/** Converts an event to plain values. Only `client` and `message` need converting. */
export function plainEvent(event: EventOf<ObservingPoint>): PlainEvent {
  const { client, message, ...values } = event as unknown as PlainEvent;
  return {
    ...values,
    ...(client === undefined ? {} : { client: plainClient(client as Client) }),
    ...(message === undefined ? {} : { message: message === null ? null : plainMessage(message as ReadonlyMessage) }),
  };
}

/** Rebuilds an observer event that another thread has posted. */
export function readEvent<Name extends ObservingPoint>(event: PlainEvent): EventOf<Name> {
  const { message } = event;
  const read = message === undefined || message === null ? {} : { message: readMessage(message as PlainMessage) };
  return Object.freeze({ ...event, ...read }) as unknown as EventOf<Name>;
}
