/**
 * Serializes the payloads that a JavaScript module returns. A module that reads a payload with `JSON.parse` rounds
 * large numbers, even those that it only copies. Their original digits are restored here.
 */
import {
  defaultValuesMax,
  ExactNumber,
  exceedsValues,
  mayHaveExactNumbers,
  parseJson,
  stringifyJson,
} from "../../../foundation/base/mod.ts";
import { mapOf, TooManyValues } from "../../rules/mod.ts";

/** A double with this many characters does not appear in a module's result by coincidence. */
const distinctiveLength = 16;

/** Finds the original of each rounded number in one input payload. */
class OriginalNumbers {
  readonly #payload: unknown;
  /** The texts of all numbers, by the double that `JSON.parse` returns for them. */
  readonly #texts = new Map<number, Set<string>>();
  #hasExactNumbers = false;

  constructor(payload: unknown) {
    this.#payload = payload;
    this.#collect(payload);
  }

  get hasExactNumbers(): boolean {
    return this.#hasExactNumbers;
  }

  /** @throws TypeError a rounded integer has several possible originals */
  restore(json: string): string {
    let value: unknown;
    try {
      value = JSON.parse(json);
    } catch {
      // Any text is a valid payload.
      return json;
    }
    // Other JSON was not written from doubles, so the module has chosen its digits.
    return JSON.stringify(value) === json ? JSON.stringify(this.#restored(value, this.#payload)) : json;
  }

  #collect(value: unknown): void {
    if (typeof value === "number" || value instanceof ExactNumber) {
      this.#hasExactNumbers ||= value instanceof ExactNumber;
      const double = Number(String(value));
      this.#texts.set(double, (this.#texts.get(double) ?? new Set<string>()).add(String(value)));
    } else if (typeof value === "object" && value !== null) {
      for (const inner of Object.values(value)) this.#collect(inner);
    }
  }

  /** @param original the value at the same path of the input, if there is one */
  #restored(value: unknown, original: unknown): unknown {
    if (typeof value === "object" && value !== null && !Array.isArray(value)) {
      const members = (typeof original === "object" ? original : null) as Readonly<Record<string, unknown>> | null;
      const before = (key: string): unknown => (Object.hasOwn(members ?? {}, key) ? members?.[key] : undefined);
      return mapOf(Object.entries(value).map(([key, one]) => [key, this.#restored(one, before(key))]));
    }
    if (original !== undefined && JSON.stringify(value) === JSON.stringify(original, rounded)) return original;
    // The positions in a changed list say nothing: the module may have sorted or filtered it.
    if (Array.isArray(value)) return value.map((one) => this.#restored(one, undefined));
    return typeof value === "number" ? this.#movedNumber(value) : value;
  }

  #movedNumber(value: number): unknown {
    const isLarge = Math.abs(value) > Number.MAX_SAFE_INTEGER;
    if (!isLarge && String(value).length < distinctiveLength) return value;
    const [text, other] = this.#texts.get(value) ?? [];
    if (text === undefined) return value;
    if (other === undefined) return new ExactNumber(text);
    if (!isLarge) return value;
    throw new TypeError("the module has rounded different integers beyond 2^53 to one value; read them as bigint");
  }
}

function rounded(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  const original = this[key];
  return original instanceof ExactNumber ? original.toNumber() : value;
}

/** Serializes the output payloads of one call of a module. */
export class ModulePayloads {
  readonly #valuesMax: number;
  #input: Buffer | undefined;
  #originals: OriginalNumbers | null = null;

  constructor(valuesMax: number = defaultValuesMax) {
    this.#valuesMax = valuesMax;
  }

  /**
   * @param input the payload of the message that the output comes from
   * @throws TypeError the output cannot be serialized
   */
  bytesOf(output: unknown, input: Buffer | undefined): Uint8Array {
    if (input !== this.#input) [this.#input, this.#originals] = [input, originalsIn(input, this.#valuesMax)];
    const originals = this.#originals;
    if (output instanceof Uint8Array) {
      if (originals === null) return output;
      const text = Buffer.from(output).toString();
      const restored = text.includes("\ufffd") ? text : originals.restore(text);
      return restored === text ? output : Buffer.from(restored);
    }
    const text: unknown = typeof output === "string" ? output : stringifyJson(output);
    if (typeof text !== "string") throw new TypeError("the payload cannot be serialized as JSON");
    return Buffer.from(originals === null || hasBigInt(output) ? text : originals.restore(text));
  }
}

/** A module that returns a `bigint` handles large numbers itself. */
function hasBigInt(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.values(value).some(hasBigInt) : typeof value === "bigint";
}

/** @throws TooManyValues if the numbers cannot be checked, so that none is rounded unnoticed */
function originalsIn(payload: Buffer | undefined, valuesMax: number): OriginalNumbers | null {
  const text = payload?.toString().trimStart() ?? "";
  if (!mayHaveExactNumbers(text)) return null;
  if (/^[[{]/.test(text) && exceedsValues(text, valuesMax)) throw new TooManyValues(valuesMax);
  try {
    const originals = new OriginalNumbers(parseJson(text));
    return originals.hasExactNumbers ? originals : null;
  } catch {
    // The payload is not JSON, so the module has not parsed it as JSON either.
    return null;
  }
}
