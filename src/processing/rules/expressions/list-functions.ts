// Arithmetic on nested lists of numbers, in floating point. These are functions, because `+` concatenates lists, and
// because a guard such as `payload.level * 2 != 0` must keep failing if a client sends a list.
import { evaluationError } from "./evaluation-error.ts";
import type { Functions } from "./function-table.ts";
import { doubleOf, isNumeric } from "./numbers.ts";
import { presentValue } from "./plain-value.ts";
import type { StepBudget } from "./step-budget.ts";
import { kindOf } from "./value-kinds.ts";

const stepsPerElement = 4;

function numberOf(value: unknown, name: string): number {
  if (isNumeric(value)) return doubleOf(value);
  throw evaluationError("invalid_list_element_type", `${name}(): expected a number, got ${kindOf(value)}`);
}

function rankOf(value: unknown): number {
  let rank = 0;
  for (let inner = value; Array.isArray(inner); inner = inner[0]) rank++;
  return rank;
}

/** The operand with fewer dimensions applies to each row of the other operand. A missing value stays null. */
function elementWise(name: string, operate: (left: number, right: number) => number, budget: StepBudget) {
  /** @param excess how many more dimensions `left` has than `right` */
  const apply = (left: unknown, right: unknown, excess: number): unknown => {
    budget.spend(stepsPerElement);
    if (excess > 0 && Array.isArray(left)) return left.map((row) => apply(row, right, excess - 1));
    if (excess < 0 && Array.isArray(right)) return right.map((row) => apply(left, row, excess + 1));
    if (typeof left === "number" && typeof right === "number") return operate(left, right);
    if (Array.isArray(left) && Array.isArray(right)) {
      if (left.length === right.length) return left.map((element, at) => apply(element, right[at], 0));
      const problem = `${name}(): the lists have ${left.length} and ${right.length} elements`;
      throw evaluationError("list_lengths_differ", `${problem}; if only their nesting differs, use flatten()`);
    }
    const [one, other] = [presentValue(left), presentValue(right)];
    return one === null || other === null ? null : operate(numberOf(one, name), numberOf(other, name));
  };
  return (left: unknown, right: unknown): unknown => {
    const ranks = [rankOf(left), rankOf(right)] as const;
    budget.spend(ranks[0] + ranks[1]);
    return apply(left, right, ranks[0] - ranks[1]);
  };
}

/** The functions pay for each element, because a list can reference one large list many times. */
export function listFunctions(budget: StepBudget): Functions {
  const flatten = (list: readonly unknown[], flat: unknown[] = []): unknown[] => {
    budget.spend(list.length * stepsPerElement);
    for (const element of list) {
      if (Array.isArray(element)) flatten(element, flat);
      else flat.push(element);
    }
    return flat;
  };
  const mean = (list: readonly unknown[]): number => {
    const flat = flatten(list);
    if (flat.length === 0) throw evaluationError("empty_list", "mean(): the list is empty");
    return flat.reduce<number>((total, element) => total + numberOf(element, "mean"), 0) / flat.length;
  };
  return {
    "add(dyn, dyn): dyn": elementWise("add", (left, right) => left + right, budget),
    "sub(dyn, dyn): dyn": elementWise("sub", (left, right) => left - right, budget),
    "mul(dyn, dyn): dyn": elementWise("mul", (left, right) => left * right, budget),
    "div(dyn, dyn): dyn": elementWise("div", (left, right) => left / right, budget),
    "pow(dyn, dyn): dyn": elementWise("pow", Math.pow, budget),
    "flatten(list): list": flatten,
    "list.flatten(): list": flatten,
    "mean(list): dyn": mean,
    "list.mean(): dyn": mean,
  };
}
