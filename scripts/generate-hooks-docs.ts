import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Declaration, interfacesOf, type Member } from "./read-declarations.ts";

const folder = join(import.meta.dirname, "../src/mqtt/hooks");

const lifecycle = new Set(["name", "start", "stop", "handOver", "takeOver"]);

const chapters: readonly (readonly [title: string, file: string])[] = [
  ["Events", "hook-events.ts"],
  ["Clients", "hook-client.ts"],
  ["Verdicts", "hook-verdict.ts"],
  ["Actions", "hook-broker.ts"],
];

/** The types that have a heading in the hook reference. */
export function hookTypeNames(): string[] {
  return ["Hooks", ...chapters.flatMap(([, file]) => read(file).map(({ name }) => name))];
}

/** Returns the hook reference, generated from the hook types and keyed by repository path. */
export function hooksDocs(): Map<string, string> {
  return new Map([["docs/reference/hooks.md", hooksReference()]]);
}

function hooksReference(): string {
  const hooks = read("hooks.ts").find(({ name }) => name === "Hooks");
  if (hooks === undefined) throw new Error("there is no interface Hooks in src/mqtt/hooks/hooks.ts");
  const points = hooks.members.filter(({ name }) => !lifecycle.has(name));
  const lines = [
    "# Hooks",
    "",
    "Generated from the types in `src/mqtt/hooks` by `npm run docs`; do not edit. [The guide](../guide/hooks.md) explains how to write hooks.",
    "",
    hooks.doc.text,
    "",
    "## Points",
    "",
    "If a hook returns a promise, its connection waits for it, at most `hook.timeout_seconds`. Hooks without a verdict in",
    "their return type are observers: nothing waits for them, and their failure has no effect.",
    "",
    "| Hook | When it runs | May change | If it fails |",
    "|---|---|---|---|",
    ...points.map(row),
    "",
    "## Types",
    "",
    "```text",
    ...points.map(({ text }) => `${text};`),
    "```",
    "",
    "## Start, stop and reload",
    "",
    ...hooks.members.filter(({ name }) => lifecycle.has(name)).map((member) => item(member)),
  ];
  for (const [title, file] of chapters) {
    lines.push("", `## ${title}`);
    for (const declaration of read(file)) lines.push("", ...describe(declaration));
  }
  return `${lines.join("\n")}\n`;
}

function read(file: string): Declaration[] {
  return interfacesOf(readFileSync(join(folder, file), "utf8"));
}

function row({ name, doc }: Member): string {
  const cells = [`\`${name}\``, doc.text, doc.tags.get("change") ?? "", doc.tags.get("failure") ?? ""];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

function describe({ name, extends: parent, doc, members }: Declaration): string[] {
  const more = parent === "" ? "" : ` Extends \`${parent}\`.`;
  return [`### ${name}`, "", `${doc.text}${more}`, "", ...members.map((member) => item(member))];
}

function item({ text, doc }: Member): string {
  const failure = doc.tags.get("failure");
  const said = [doc.text, failure === undefined ? "" : `If it fails: ${failure}`].filter((part) => part !== "");
  return `* \`${text}\`${said.length === 0 ? "" : `: ${said.join(" ")}`}`;
}
