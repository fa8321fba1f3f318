/** Formats the result of a conversion for the terminal and for the new configuration file. */
import { stringify } from "yaml";

import { safeText } from "../../../foundation/base/mod.ts";
import type { Conversion, Keys } from "./conversion.ts";
import type { Finding } from "./findings.ts";

/** The findings as lines of text. Each section begins with an empty line. */
export function reportLines({ restrictions, notes, disabled, permissiveDefaults }: Conversion): string[] {
  const consequences = restrictions.map((restriction) => {
    const { affected } = restriction;
    const labels = affected === "all" ? "all listeners and bridges" : affected.map(({ label }) => label).join(", ");
    return `${describe(restriction)} (affects ${labels})`;
  });
  return [
    ...section("WARNING: Akasa cannot enforce these settings:", consequences),
    ...section("Disabled:", disabled),
    ...section("Akasa is more permissive than mosquitto:", permissiveDefaults.map(describe)),
    ...section("Other differences from mosquitto:", notes.map(describe)),
  ];
}

/**
 * The text of the configuration file, with the report as a header and the disabled listeners commented out.
 *
 * @param paths additional keys, such as `data_dir` and `flows_dir`
 */
export function configText(source: string, conversion: Conversion, paths: Keys): string {
  const head = [`Imported by Akasa from ${safeText(source)}.`, ...reportLines(conversion)];
  const { listeners, ...others } = conversion.config;
  const enabled = new Map<string, unknown>(Object.entries(listeners ?? {}));
  const kinds = new Set([...enabled.keys(), ...Object.keys(conversion.disabledListeners)]);
  const listenerLines = [...kinds].flatMap((kind) => {
    const disabled = (conversion.disabledListeners[kind] ?? []).flatMap((keys) => [
      "# Disabled by the import. Read the warning above before you uncomment this listener.",
      ...yamlLines([keys]).map((line) => `# ${line}`),
    ]);
    const own = enabled.get(kind) ?? null;
    // A kind without entries is null, which turns it off.
    return [`  ${kind}:`, ...[...(own === null ? [] : yamlLines(own)), ...disabled].map((line) => `    ${line}`)];
  });
  const comments = head.map((line) => `# ${line}`.trimEnd());
  return [...comments, "", "listeners:", ...listenerLines, ...yamlLines({ ...others, ...paths }), ""].join("\n");
}

function yamlLines(value: unknown): string[] {
  return stringify(value, { lineWidth: 0, aliasDuplicateObjects: false }).trimEnd().split("\n");
}

function describe({ line, text }: Finding): string {
  return [line?.where ?? "", line?.name ?? "", text].filter((part) => part !== "").join(": ");
}

/** Entries contain names from files of other programs, and must stay on one line of a YAML comment. */
function section(title: string, entries: readonly string[]): string[] {
  return entries.length === 0 ? [] : ["", title, ...entries.map((entry) => `  ${safeText(entry)}`)];
}
