import { type Help, readHelp } from "./release/command-pages.ts";

/** An option in a help text, with the lines that continue its description. */
const optionEntry = /^ {2}-.*\n(?: {3,}\S.*\n)*/gm;
const helpOption = "--help show help";

/** Options that several commands share. */
interface OptionGroup {
  readonly title: string;
  readonly purpose: string;
  readonly options: readonly string[];
}

/** The generated CLI reference, as a map from its path in the repository to its content. */
export function cliDocs(): Map<string, string> {
  return new Map([["docs/reference/cli.md", cliReference(readHelp())]]);
}

/** The help of all commands as one page, which describes `--help` and each group of shared options once. */
export function cliReference({ general, commands }: Help): string {
  const groups = optionGroups(commands);
  const sections = commands.map(
    ({ name, text }) => `${name.includes(" ") ? "###" : "##"} akasa ${name}\n\n${sectionOf(text, groups)}`,
  );
  const page = [
    "# Command line",
    "Generated from the commands by `npm run docs`; do not edit. Every command prints its text with `--help`.",
    codeBlock(general),
    ...groups.flatMap(({ title, purpose, options }) => [
      `## ${title}`,
      purpose,
      codeBlock(`Options:\n${options.join("")}`),
    ]),
    ...sections,
  ];
  return `${page.join("\n\n")}\n`;
}

function optionGroups(commands: Help["commands"]): OptionGroup[] {
  const helpOf = (command: string): string => commands.find(({ name }) => name === command)?.text ?? "";
  const api = optionsOf(helpOf("status")).filter((option) => /^ {2}--(?:url|key|cafile|data-dir|json) /.test(option));
  if (api.length === 0) throw new Error("the help of akasa status has no options for reaching a broker");
  const client = optionsOf(helpOf("pub")).filter(
    (option) => unwrapped(option) !== helpOption && hasOption(helpOf("sub"), option),
  );
  const connection = client.filter((option) => hasOption(helpOf("queues work"), option));
  return [
    {
      title: "API options",
      purpose: "Commands that call the HTTP API of a running broker share these options.",
      options: api,
    },
    {
      title: "MQTT connection options",
      purpose: "Commands that connect as an MQTT client share these options.",
      options: connection,
    },
    {
      title: "MQTT client options",
      purpose: "`akasa pub` and `akasa sub` also share these options.",
      options: client.filter((option) => !connection.includes(option)),
    },
  ].filter(({ options }) => options.length > 0);
}

/** A command's help. A link replaces a group only if the command has all of its options, with the same meaning. */
function sectionOf(help: string, groups: readonly OptionGroup[]): string {
  const shared = groups.filter(({ options }) => options.every((option) => hasOption(help, option)));
  const omitted = new Set([helpOption, ...shared.flatMap(({ options }) => options.map(unwrapped))]);
  const rest = `${help}\n`
    .replaceAll(optionEntry, (option) => (omitted.has(unwrapped(option)) ? "" : option))
    .replace(/^Options:\n(?! )\n?/m, "");
  const links = shared.map(({ title }) => `the [${title}](#${title.toLowerCase().replaceAll(" ", "-")})`);
  return codeBlock(rest) + (links.length > 0 ? `\n\nTakes ${links.join(" and ")}.` : "");
}

function hasOption(help: string, option: string): boolean {
  return optionsOf(help).map(unwrapped).includes(unwrapped(option));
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
