// Decides what happens to a key of `all_fields` whose name the flow already uses in `values`, `fields` or `tags`.
import { type ExpressionText, plainValue } from "../../sink.ts";

/** True if a named value stands in for a flattened key of `all_fields`, so that the key need not be stored. */
export type ReplacesKey = (key: string, keyValue: unknown, namedValue: unknown) => boolean;

const member = String.raw`\.\??(\w+)\b(?!\()|\[\??(?:"([^"\\]*)"|'([^'\\]*)')\]`;
const members = new RegExp(String.raw`^(\w+)|${member}`, "g");
const path = String.raw`[A-Za-z_]\w*(?:${member})*`;
/** String literals and `has()` are matched only to skip them: they read no value. */
const paths = new RegExp(
  String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\bhas\(${path}|(?<![\w.])(?<path>${path})`,
  "g",
);
const mapPath = new RegExp(String.raw`^(?<path>${path})(?:\.orValue\(\{\}\))?$`);

/**
 * A named value replaces a key if its expression is `null` or reads that key, or if both values are equal. Only plain
 * paths, such as `payload.?a["b"]`, are recognized as reading a key; in doubt, the key is kept.
 */
export function replacesKey(expression: ExpressionText, allFields: string): ReplacesKey {
  const text = String(expression).trim();
  if (text === "null") return () => true;
  const root = segmentsOf(mapPath.exec(allFields.trim())?.groups?.["path"]);
  const read = new Set(
    Array.from(text.matchAll(paths), ({ groups }) => segmentsOf(groups?.["path"]))
      .filter((segments) => root.length > 0 && segments.length > root.length)
      .filter((segments) => root.every((segment, index) => segments[index] === segment))
      .map((segments) => segments.slice(root.length).join("_")),
  );
  return (key, keyValue, namedValue) => read.has(key) || jsonOf(keyValue) === jsonOf(namedValue);
}

function segmentsOf(text: string = ""): string[] {
  return Array.from(text.matchAll(members), (groups) => groups.slice(1).join(""));
}

function jsonOf(value: unknown): string {
  return JSON.stringify(plainValue(value) ?? null);
}
