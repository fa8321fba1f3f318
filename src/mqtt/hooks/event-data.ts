// Converts the events of hook points for user code, which may keep, compare or print them.

import type { Client } from "./hook-client.ts";
import { HookMessage } from "./hook-message.ts";
import type { Hooks } from "./hooks.ts";
import { ChangeableData, messageData } from "./message-data.ts";
import { plainClient } from "./plain-client.ts";

const builtInMark = Symbol("built-in hook");

/**
 * Marks hooks that keep no part of an event after their call, so that they get events without a copy. The mark is on
 * each function, so it does not extend to a function that user code puts in its place.
 */
export function builtIn<Marked extends Hooks>(hooks: Marked): Marked {
  for (const hook of Object.values(hooks) as unknown[]) {
    if (typeof hook === "function") Object.assign(hook, { [builtInMark]: true });
  }
  return hooks;
}

/** True if {@link builtIn} has marked the function. */
export function isBuiltIn(hook: object): boolean {
  return builtInMark in hook;
}

/** The fields of an event that are views of the broker's state. */
interface EventViews {
  client?: Client;
  readonly message?: unknown;
}

/** Returns the event with plain data in place of the views of a message and a client. */
export function eventData<Event extends object>(point: keyof Hooks, event: Event): Event {
  if (event instanceof HookMessage) return changeableData(event) as Event;
  const views: EventViews = event;
  const { client, message } = views;
  if (message instanceof HookMessage) {
    // An observer gets the object that `beforePublish` got, if any, because a hook may have used it as a key.
    const isShared = point === "deliver" || message.data !== null;
    return { ...event, message: isShared ? changeableData(message) : messageData(message) };
  }
  // In place, because the hooks of a point share a request and change it.
  if (client !== undefined) views.client = plainClient(client);
  return event;
}

function changeableData(message: HookMessage): object {
  return (message.data ??= new ChangeableData(message)).current();
}
