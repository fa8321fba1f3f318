// The open plots, which the URL's `plot` parameter holds.

/** A field of a topic. */
export interface PlottedField {
  readonly topic: string;
  /** How the topic's payloads are decoded. */
  readonly decode: string;
  readonly path: string;
}

/** The broker records every message of eight topics, and the selected topic needs to be among them. */
const topicsMax = 6;
const plotsMax = 12;

/** Reads the parameter: a JSON list, or the path of one field of the selected topic. */
export function parsePlots(parameter: string, selected: Omit<PlottedField, "path"> | null): readonly PlottedField[] {
  if (!parameter.startsWith("["))
    return parameter === "" || selected === null ? [] : [{ ...selected, path: parameter }];
  try {
    const entries = (JSON.parse(parameter) as unknown[]).filter(isEntry);
    return entries.reduce<readonly PlottedField[]>(
      (plots, [topic, path, decode = ""]) => withPlot(plots, { topic, decode, path }),
      [],
    );
  } catch {
    // A link that was cut off opens no plots.
    return [];
  }
}

function isEntry(entry: unknown): entry is [topic: string, path: string, decode?: string] {
  return Array.isArray(entry) && entry.length >= 2 && entry.every((part) => typeof part === "string");
}

export function formatPlots(plots: readonly PlottedField[]): string {
  const entries = plots.map(({ topic, path, decode }) => (decode === "" ? [topic, path] : [topic, path, decode]));
  return entries.length === 0 ? "" : JSON.stringify(entries);
}

/** Adds a plot. Beyond the limits, the oldest plots close. */
export function withPlot(plots: readonly PlottedField[], added: PlottedField): readonly PlottedField[] {
  const all = [...withoutPlot(plots, added), added];
  while (all.length > plotsMax || new Set(all.map(({ topic }) => topic)).size > topicsMax) all.shift();
  return all;
}

export function withoutPlot(plots: readonly PlottedField[], { topic, path }: PlottedField): readonly PlottedField[] {
  return plots.filter((other) => other.topic !== topic || other.path !== path);
}
