import { InvalidArgumentError } from "commander";
import { parseQuantity, quantityHint, type QuantityUnit } from "../../foundation/base/mod.ts";

/** Returns the parser of an option that is an integer of `unit`, or a text such as `10MB` or `1h`. */
export function quantityOption(
  unit: QuantityUnit,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): (text: string) => number {
  return (text) => {
    const number = parseQuantity(text, unit) ?? Number(text);
    if (text.trim() !== "" && Number.isInteger(number) && number >= min && number <= max) return number;
    const range = max === Number.MAX_SAFE_INTEGER ? `at least ${min}` : `${min} to ${max}`;
    throw new InvalidArgumentError(`Expected an integer number of ${unit} (${range}), or ${quantityHint(unit)}.`);
  };
}
