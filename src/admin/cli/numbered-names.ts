/** Returns the names of `akasa users add PREFIX --count COUNT`. */
export function numberedNames(prefix: string, count: number, digits: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${String(index + 1).padStart(digits, "0")}`);
}

/**
 * Returns the number of digits to which a fleet's names are padded, so that `meter-001` does not get a twin
 * `meter-0001` when the fleet grows. Without numbered users, that is the length of `count`.
 */
export function digitsInUse(prefix: string, count: number, existing: readonly string[]): number {
  const numbers = existing
    .flatMap((name) => (name.startsWith(prefix) ? [name.slice(prefix.length)] : []))
    .filter((rest) => /^\d{1,7}$/.test(rest) && Number(rest) >= 1 && Number(rest) <= count);
  const fitting = (digits: number): number =>
    numbers.filter((rest) => rest === String(Number(rest)).padStart(digits, "0")).length;
  return [7, 6, 5, 4, 3, 2, 1].reduce(
    (best, digits) => (fitting(digits) > fitting(best) ? digits : best),
    String(count).length,
  );
}
