import { type Help, readHelp } from "./release/command-pages.ts";

/** An option in a help text, with the lines that continue its description. */
const optionEntry = /^ {2}-.*\n(?: {3,}\S.*\n)*/gm;
/** The same for an option or an argument, within one of the `entryLists`. */
const listEntry = /^ {2}\S.*\n(?: {3,}\S.*\n)*/gm;
const entryLists = /^(?:Arguments|Options):\n(?: .*\n)*/gm;
const helpOption = "--help show help";

type Command = Help["commands"][number];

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
  const sections = commands
    .filter(({ name }) => !commands.some((other) => name.startsWith(`${other.name} `)))
    .flatMap((parent) => {
      const subcommands = commands.filter(({ name }) => name.startsWith(`${parent.name} `));
      return subcommands.length === 0 ? [sectionOf(parent, groups)] : familyOf(parent, subcommands, groups);
    });
  const page = [
    "# Command line",
    "Generated from the commands by `npm run docs`; do not edit. Every command prints its text with `--help`.",
    "Arguments and options that several subcommands share are described once, under their parent command.",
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

/** The section of a parent command, which describes what its subcommands share, and then their sections. */
function familyOf(parent: Command, subcommands: readonly Command[], groups: readonly OptionGroup[]): string[] {
  const lacking = (group: OptionGroup): Command[] => subcommands.filter(({ text }) => !takes(text, group));
  const usual = groups.filter((group) => lacking(group).length < subcommands.length / 2);
  const notes = usual.map((group) => {
    const names = lacking(group).map(({ name }) => `\`${name.slice(parent.name.length + 1)}\``);
    return `All subcommands${names.length > 0 ? ` except ${new Intl.ListFormat("en").format(names)}` : ""} take ${linkTo(group)}.`;
  });
  const entries = repeatedEntries(subcommands.map(({ text }) => withoutGroups(text, groups)));
  const list = entries.length === 0 ? "" : `Shared by the subcommands whose usage names them:\n${aligned(entries)}`;
  const text = `${parent.text}\n`.replace(/^Commands:\n(?: .*\n)*/m, () => list);
  return [
    sectionOf({ ...parent, text }, groups),
    ...notes,
    ...subcommands.map((command) => sectionOf(command, groups, { entries, groups: usual })),
  ];
}

/** The entries that several help texts have. Of a name with several meanings, only the most frequent is returned. */
function repeatedEntries(helps: readonly string[]): string[] {
  return [...Map.groupBy(helps.flatMap(entriesOf), nameOf).values()].flatMap((namesakes) => {
    const [copies = []] = [...Map.groupBy(namesakes, unwrapped).values()].toSorted((a, b) => b.length - a.length);
    return copies.length > 1 ? copies.slice(0, 1) : [];
  });
}

/** A command's help, without the parts that its heading, its parent or a group of options already has. */
function sectionOf(
  { name, text }: Command,
  groups: readonly OptionGroup[],
  ofParent: { entries: readonly string[]; groups: readonly OptionGroup[] } = { entries: [], groups: [] },
): string {
  const help = withoutGroups(text, groups);
  const inherited = entriesOf(help).filter((entry) => ofParent.entries.map(unwrapped).includes(unwrapped(entry)));
  const flags = inherited.flatMap((entry) => /^ {2}(?:-\w, )?(--\S+(?: [<[]\S+)?)/.exec(entry)?.[1] ?? []);
  const rest = withoutEntries(help, inherited)
    .replace("[options]", ["[options]", ...flags.map((flag) => `[${flag}]`)].join(" "))
    .replace(new RegExp(`^Usage: akasa ${name} \\[options\\](?: \\[command\\])?\n`), "");
  const links = groups.filter((group) => takes(text, group) && !ofParent.groups.includes(group)).map(linkTo);
  const heading = `${name.includes(" ") ? "###" : "##"} akasa ${name}`;
  return `${heading}\n\n${codeBlock(rest)}${links.length > 0 ? `\n\nTakes ${links.join(" and ")}.` : ""}`;
}

/** True only if the command has all options of the group, with the same meaning. */
function takes(help: string, { options }: OptionGroup): boolean {
  return options.every((option) => hasOption(help, option));
}

function linkTo({ title }: OptionGroup): string {
  return `the [${title}](#${title.toLowerCase().replaceAll(" ", "-")})`;
}

function withoutGroups(help: string, groups: readonly OptionGroup[]): string {
  return withoutEntries(help, [helpOption, ...groups.flatMap((group) => (takes(help, group) ? group.options : []))]);
}

function withoutEntries(help: string, entries: readonly string[]): string {
  const omitted = new Set(entries.map(unwrapped));
  return `${help}\n`
    .replaceAll(entryLists, (list) =>
      list.replaceAll(listEntry, (entry) => (omitted.has(unwrapped(entry)) ? "" : entry)),
    )
    .replaceAll(/^(?:Arguments|Options):\n(?! )/gm, "")
    .replaceAll(/\n{3,}/g, "\n\n");
}

function entriesOf(help: string): string[] {
  return help.match(entryLists)?.join("").match(listEntry) ?? [];
}

/** The name of an argument, or the long flag of an option. */
function nameOf(entry: string): string {
  return /^ {2}(?:-\w, )?(\S+)/.exec(entry)?.[1] ?? "";
}

/** Lists entries of different help texts in the same two columns, with the arguments first. */
function aligned(entries: readonly string[]): string {
  const rows = entries
    .toSorted((a, b) => Number(a.startsWith("  -")) - Number(b.startsWith("  -")))
    .map((entry) => entry.trim().split(/\s{2,}/));
  const width = Math.max(...rows.map(([term = ""]) => term.length)) + 2;
  return rows
    .map(([term = "", ...lines]) => `  ${term.padEnd(width)}${lines.join(`\n  ${" ".repeat(width)}`)}\n`)
    .join("");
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
