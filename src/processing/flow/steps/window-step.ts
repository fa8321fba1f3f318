// The `window` step, which gives later steps the last readings of a device.
import { hash } from "node:crypto";

import { memoryFraction, parseJson, withSummary } from "../../../foundation/base/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import { type Expression, plainValue, UnreadablePayload } from "../../rules/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { ExpressionText, WindowDefinition } from "../definition/flow-definition.ts";
import { deletedTenantOf } from "./decode-step.ts";
import type { StepFailure } from "./module-results.ts";
import type { StepMessage } from "./step-message.ts";
import { isMissingKey, problemIn } from "./unparsable.ts";
import type { WindowReading, WindowTable } from "./window-table.ts";

/** The shard holds the log of the windows too, and a start copies it, so the windows get only a small share. */
const defaults = { memoryDivisor: 32, bytesMax: 200_000_000, idleSecondsMax: 7 * 86_400 } as const;

/** Limits of one window and of a key or id, in JSON, so that one device cannot evict the windows of all others. */
const [windowCharactersMax, nameCharactersMax] = [1_000_000, 1000];

/** One `window` step of a flow. */
export class WindowStep {
  readonly #table: WindowTable;
  readonly #name: string;
  readonly #key: Expression;
  readonly #value: Expression;
  readonly #id: Expression | null;
  readonly #valueCharactersMax: number;
  /** The tenants that the current batch deletes, with the places of their markers. */
  #deletions: { readonly place: number; readonly tenant: string }[] = [];

  /** @throws TypeError if an expression is invalid */
  constructor(
    definition: WindowDefinition,
    table: WindowTable,
    compile: (key: string, text: ExpressionText) => Expression,
  ) {
    const { length, stride = 1, key = "topic", value = "payload", id } = definition;
    const {
      max_bytes: bytesMax = memoryFraction(defaults.memoryDivisor, defaults.bytesMax),
      max_idle_seconds: idleSeconds = defaults.idleSecondsMax,
    } = definition;
    this.#table = table;
    this.#key = compile("key", key);
    this.#value = compile("value", value);
    this.#id = id === undefined ? null : compile("id", id);
    this.#valueCharactersMax = Math.floor(Math.min(windowCharactersMax, bytesMax / 4) / length);
    const identity = hash("sha256", JSON.stringify([key, value]).replaceAll(" ", ""), "base64url").slice(0, 8);
    this.#name = table.addStep(identity, { length, stride, bytesMax, idleMillisecondsMax: idleSeconds * 1000 });
  }

  beginBatch(batch: readonly BatchMessage[]): void {
    this.#deletions = batch.flatMap(({ publication }, place) => {
      const tenant = deletedTenantOf(publication);
      return tenant === null ? [] : [{ place, tenant }];
    });
  }

  /** Applies the deletions of tenants that precede this place in the batch. */
  advanceTo(place: number): void {
    while ((this.#deletions[0]?.place ?? Infinity) < place)
      this.#table.forgetTenant(this.#name, this.#deletions.shift()?.tenant ?? "");
  }

  /** Returns the message with the variable `window`, or null if its window is not due or the message has failed. */
  run(given: StepMessage, fail: (failure: StepFailure) => void): StepMessage | null {
    const { place, path = [], windows, limit } = given.source;
    const address = `${this.#name} ${path.join(".")}`;
    let message = given;
    this.advanceTo(place);
    try {
      // A retried message has already entered, and brings the window that it had then.
      const json = windows?.[address] ?? this.#table.enter(this.#name, this.#readingOf(given));
      if (json === null) return null;
      message = given.withVariables({}, { ...given.source, windows: { ...windows, [address]: json } });
      limit?.admitJson(json);
      return message.withVariables({ window: parseJson(json) });
    } catch (error) {
      const lacksField = isMissingKey(error) || error instanceof UnreadablePayload;
      fail({ message, reason: `window: ${problemIn(error)}`, lacksField });
      return null;
    }
  }

  #readingOf({ names, tenant, receivedAt }: StepMessage): WindowReading {
    const jsonOf = (expression: Expression, charactersMax: number): string => {
      const value = expression.evaluate(names);
      const json = JSON.stringify(plainValue(withoutNaN(value)));
      if (json.length <= charactersMax) return json;
      throw withSummary(new TypeError(`${expression.text} has more than ${charactersMax} characters in JSON`));
    };
    const id = this.#id && jsonOf(this.#id, nameCharactersMax);
    return {
      key: qualified(tenant, jsonOf(this.#key, nameCharactersMax)),
      value: jsonOf(this.#value, this.#valueCharactersMax),
      id: id === "null" ? null : id,
      at: receivedAt,
    };
  }
}

/** A binary format reports a missing value as NaN. */
function withoutNaN(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNaN);
  return Number.isNaN(value) ? null : value;
}
