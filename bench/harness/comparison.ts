/** The ratio of CPU time between two brokers that were measured alternately. */
export interface Comparison {
  readonly ratio: number;
  /** The bounds of the 95 % confidence interval. */
  readonly low: number;
  readonly high: number;
}

/** Student's t for 95 %, indexed by degrees of freedom. The last entry approximates all larger values. */
const students = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.2, 2.18, 2.16, 2.14, 2.13, 2.1, 2.0];

/**
 * Compares paired measurements using the geometric mean, so that ratios of 0.5 and 2 cancel out. Returns null for fewer
 * than two pairs, which give no confidence interval.
 */
export function compare(first: readonly number[], second: readonly number[]): Comparison | null {
  const pairs = Math.min(first.length, second.length);
  if (pairs < 2) return null;
  const logarithms = Array.from({ length: pairs }, (_, index) => Math.log((first[index] ?? 1) / (second[index] ?? 1)));
  const mean = logarithms.reduce((sum, value) => sum + value, 0) / pairs;
  const variance = logarithms.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (pairs - 1);
  const student = students[Math.min(pairs - 2, students.length - 1)] ?? 2;
  const margin = student * Math.sqrt(variance / pairs);
  return { ratio: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) };
}

/** Returns the ratio with its confidence interval. */
export function formatComparison({ ratio, low, high }: Comparison): string {
  return `${ratio.toFixed(2)} (95 % interval: ${low.toFixed(2)} to ${high.toFixed(2)})`;
}
