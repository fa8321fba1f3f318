// The steps of a function call. By default, a function pays for one pass over each argument.
import { stepsToScan } from "./step-budget.ts";

type CallSteps = (values: readonly unknown[]) => number;

function linear(values: readonly unknown[]): number {
  let steps = 0;
  for (const value of values) steps += stepsToScan(value);
  return steps;
}

/** The function reads only a part of its first argument. */
const partial: CallSteps = (values) => linear(values.slice(1));

/** In the worst case, a search compares the whole needle at each position. */
const search: CallSteps = (values) => {
  const [text, needle] = [stepsToScan(values[0]), stepsToScan(values[1])];
  return linear(values) + Math.max(0, text - needle) * (needle >> 1);
};

const aggregate: CallSteps = ([list, separator]) =>
  Array.isArray(list) ? linear(list) + list.length * (2 + stepsToScan(separator)) : 0;

const parse: CallSteps = (values) => 100 + 8 * linear(values);

const exceptions: readonly (readonly [names: RegExp, steps: CallSteps])[] = [
  [/^(?:dyn|at|slice|startsWith|endsWith|(?:u?int|float)[BL]E)$/, partial],
  [/^size$/, ([value]) => (Array.isArray(value) || value instanceof Uint8Array ? 0 : stepsToScan(value))],
  [/^(?:contains|indexOf|lastIndexOf)$/, search],
  [/^(?:split|replace)$/, (values) => search(values) + 3 * linear(values)],
  [/^(?:lowerAscii|upperAscii|trim)$/, (values) => 4 * linear(values)],
  [/^(?:join|sum|min|max|mean)$/, aggregate],
  [/^median$/, (values) => 2 * aggregate(values)],
  [/^(?:json|time|timestamp|duration)$/, parse],
  // A decompression that exceeds its limit has no result to pay for.
  [/^decode$/, (values) => parse(values) + (values[1] === "gzip" ? 10_000 : 0)],
  // The second argument is a time zone.
  [/^get[A-Z]/, (values) => (values.length > 1 ? parse(values) : 0)],
];

/** Returns the function that computes the steps of a call from its arguments, including the receiver. */
export function callStepsOf(name: string): CallSteps {
  return exceptions.find(([names]) => names.test(name))?.[1] ?? linear;
}
