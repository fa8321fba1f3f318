import { isMisspelling, parseQuantity, unitInName } from "../../foundation/base/mod.ts";
import { isTopicFilter, type TopicFilter } from "../../foundation/protocol/mod.ts";

/** Unvalidated options from a configuration file. */
export type RawOptions = Readonly<Record<string, unknown>>;

/** An invalid option. The loader adds its location in the configuration file. */
export class OptionError extends TypeError {
  readonly option: string;

  constructor(option: string, message: string, cause?: unknown) {
    super(message, { cause });
    this.option = option;
  }
}

/** @throws TypeError if `options` has a key that is not in `names` */
export function checkNames(options: object, names: readonly string[]): void {
  for (const name of Object.keys(options)) {
    if (!names.includes(name)) {
      // An unknown name may be a misplaced secret.
      const shown = /^[a-z_]{1,24}$/.test(name) || isMisspelling(name, names) ? `option ${name}` : "option";
      throw new OptionError(name, `unknown ${shown}; expected one of ${names.join(", ")}`);
    }
  }
}

/** Reads an integer option, or returns the default. @throws TypeError */
export function numberOption(name: string, given: unknown, range: readonly [number, number], fallback: number): number {
  if (given === undefined) return fallback;
  const unit = unitInName(name);
  const value = typeof given === "string" && unit !== null ? parseQuantity(given, unit) : given;
  const [min, max] = range;
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return value as number;
  throw new OptionError(name, `${name}: expected an integer from ${min} to ${max}`);
}

/** Reads a boolean option, or returns the default. @throws TypeError */
export function switchOption(name: string, value: unknown, fallback: boolean): boolean {
  if (value === undefined) return fallback;
  if (typeof value === "boolean") return value;
  throw new OptionError(name, `${name}: expected true or false`);
}

/** Reads a topic filter option. @throws TypeError */
export function filterOption(name: string, value: unknown): TopicFilter {
  if (typeof value === "string" && isTopicFilter(value)) return value;
  throw new OptionError(name, `${name}: expected a topic filter`);
}

/** Reads a non-empty list of objects. @throws TypeError */
export function listOption(name: string, value: unknown): readonly RawOptions[] {
  if (Array.isArray(value) && value.length > 0 && value.every((entry) => typeof entry === "object" && entry !== null)) {
    return value as readonly RawOptions[];
  }
  throw new OptionError(name, `${name}: expected a list with one or more sections`);
}
