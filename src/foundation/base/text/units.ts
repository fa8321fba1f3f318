// Durations, sizes and rates in output for people. JSON output stays numeric.

const timeUnits = [
  { name: "d", seconds: 86_400 },
  { name: "h", seconds: 3600 },
  { name: "min", seconds: 60 },
  { name: "s", seconds: 1 },
] as const;

/** Formats a duration, rounded to its two largest units: `45 s`, `1 h 30 min`, `30 d`. */
export function formatDuration(seconds: number): string {
  if (seconds > 0 && seconds < 0.9995) return `${Math.round(seconds * 1000)} ms`;
  for (const [index, major] of timeUnits.entries()) {
    const minor = timeUnits[index + 1];
    if (minor === undefined) break;
    const rounded = Math.round(seconds / minor.seconds) * minor.seconds;
    // Rounding to the next finer unit decides, so that 3599.7 s is "1 h", and 23 h 40 min is not yet "1 d".
    const finest = timeUnits[index + 2]?.seconds ?? 1;
    if (Math.round(seconds / finest) * finest < major.seconds) continue;
    const rest = (rounded % major.seconds) / minor.seconds;
    const whole = `${Math.floor(rounded / major.seconds)} ${major.name}`;
    return rest === 0 ? whole : `${whole} ${rest} ${minor.name}`;
  }
  return `${Math.max(0, Math.round(seconds))} s`;
}

const sizeUnits = ["KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** Formats a size with binary units: `512 B`, `1.2 MiB`, `64 MiB`. */
export function formatSize(bytes: number): string {
  let value = Math.round(bytes);
  let unit = "B";
  for (const larger of sizeUnits) {
    if (Math.round(value * 10) < 10_240) break;
    value /= 1024;
    unit = larger;
  }
  return `${Number(value.toFixed(1))} ${unit}`;
}

/** Formats a number of events per second: `0.2/s`, `1250/s`. */
export function formatRate(perSecond: number): string {
  return `${Number(perSecond.toFixed(perSecond < 10 ? 1 : 0))}/s`;
}
