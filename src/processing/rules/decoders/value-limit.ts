import { defaultValuesMax, mayExceedValues, measureJson, withSummary } from "../../../foundation/base/mod.ts";

/** Maximum JSON nesting depth. Expressions traverse values recursively. */
const nestingMax = 1000;

/** Shorter JSON cannot be too deep, so it is not scanned unless the limit is very low. Its values are estimated. */
const scannedLengthMin = nestingMax;

/** The typical heap use of a decoded value. */
export const bytesPerValue = 128;

/** A payload has more values than its limit allows. It may well be valid, so no condition can be decided for it. */
export class TooManyValues extends TypeError {
  constructor(valuesMax: number) {
    super(`the data has more than ${valuesMax} values (max_values)`);
    withSummary(this);
  }
}

/** The `max_values` of a flow or rule, which all its decoders share. It also adds up what they have allocated. */
export class ValueLimit {
  /** Maximum number of values in one payload. */
  readonly valuesMax: number;
  readonly #isConfigured: boolean;
  #decodedBytes = 0;

  /** @param valuesMax absent: the default, which depends on the V8 heap limit */
  constructor(valuesMax?: number) {
    this.valuesMax = valuesMax ?? defaultValuesMax;
    this.#isConfigured = valuesMax !== undefined;
  }

  /** The estimated memory of everything that was decoded so far. It only grows. */
  get decodedBytes(): number {
    return this.#decodedBytes;
  }

  /** The limit for a binary format. Its default is lower than for JSON, because such formats decode more slowly. */
  binaryValuesMax(bytesMax: number): number {
    return this.#isConfigured ? this.valuesMax : Math.min(this.valuesMax, Math.max(1024, Math.floor(bytesMax / 8)));
  }

  /** Adds to {@link decodedBytes}. */
  count(bytes: number): void {
    this.#decodedBytes += bytes;
  }

  /** Call before parsing. @throws TypeError if the JSON has too many values or is nested too deeply */
  admitJson(text: string): void {
    if (text.length < scannedLengthMin && !mayExceedValues(text.length, this.valuesMax)) {
      return this.count(text.length * (bytesPerValue / 8));
    }
    const { values, depth } = measureJson(text, this.valuesMax);
    if (depth > nestingMax)
      throw withSummary(new TypeError(`the payload is nested more than ${nestingMax} levels deep`));
    if (values > this.valuesMax) throw new TooManyValues(this.valuesMax);
    this.count(values * bytesPerValue);
  }
}
