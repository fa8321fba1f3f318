import { type Help, readHelp } from "./release/command-pages.ts";

/** An option in a help text, with the lines that continue its description. */
const optionEntry = /^ {2}-.*\n(?: {3,}\S.*\n)*/gm;

/** The generated CLI reference, as a map from its path in the repository to its content. */
export function cliDocs(): Map<string, string> {
  return new Map([["docs/reference/cli.md", cliReference(readHelp())]]);
}

/** The help of all commands as one page, which describes `--help` and the options for reaching a broker once. */
export function cliReference({ general, commands }: Help): string {
  const status = commands.find(({ name }) => name === "status")?.text ?? "";
  const shared = optionsOf(status).filter((option) => /^ {2}--(?:url|key|cafile|data-dir|json) /.test(option));
  if (shared.length === 0) throw new Error("the help of akasa status has no options for reaching a broker");
  const sections = commands.map(
    ({ name, text }) =>
      `${name.includes(" ") ? "###" : "##"} akasa ${name}\n\n${sectionOf(text, shared.map(unwrapped))}`,
  );
  const page = [
    "# Command line",
    "Generated from the commands by `npm run docs`; do not edit. Every command prints its text with `--help`.",
    codeBlock(general),
    "## API options",
    "Commands that call the HTTP API of a running broker share these options.",
    codeBlock(`Options:\n${shared.join("")}`),
    ...sections,
  ];
  return `${page.join("\n\n")}\n`;
}

/** A command's help. A link replaces the shared options only if the command has all of them, with the same meaning. */
function sectionOf(help: string, shared: readonly string[]): string {
  const own = new Set(optionsOf(help).map(unwrapped));
  const hasShared = shared.every((option) => own.has(option));
  const omitted = new Set(["--help show help", ...(hasShared ? shared : [])]);
  const rest = `${help}\n`
    .replaceAll(optionEntry, (option) => (omitted.has(unwrapped(option)) ? "" : option))
    .replace(/^Options:\n(?! )\n?/m, "");
  return codeBlock(rest) + (hasShared ? "\n\nTakes the [API options](#api-options)." : "");
}

function optionsOf(help: string): string[] {
  return `${help}\n`.match(optionEntry) ?? [];
}

function unwrapped(option: string): string {
  return option.trim().replaceAll(/\s+/g, " ");
}

function codeBlock(text: string): string {
  return `\`\`\`text\n${text.trim()}\n\`\`\``;
}
