import { Connection } from "../../src/mqtt/connection/mod.ts";
import { FilterTrie } from "../../src/mqtt/router/mod.ts";
import { Session } from "../../src/mqtt/session/mod.ts";
import { RetainedStore } from "../../src/storage/store/mod.ts";
import { type Cost, scanningCosts, StepCounter } from "./count-work.ts";

/** Counts the input, filter levels, retained messages, deliveries and scans of a broker in this thread. */
export function countBrokerWork(...more: readonly Cost[]): StepCounter {
  const cursor = new RetainedStore({ messagesMax: 1, bytesMax: 1 }).all();
  return new StepCounter([
    [Connection.prototype, ["onBytes"], (_, _result, [, start, end]) => (Number(end) - Number(start)) / 10],
    [FilterTrie.prototype, ["match"], (_, levels) => Number(levels)],
    [Object.getPrototypeOf(cursor) as object, ["nextHeld"], 1],
    [Session.prototype, ["deliver"], 1],
    ...scanningCosts,
    ...more,
  ]);
}
