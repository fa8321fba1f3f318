import { join } from "node:path";
import { root, run, sourceTime, version } from "./run.ts";

/** The output of `akasa --help` and of `akasa COMMAND --help` for each command. */
export interface Help {
  readonly general: string;
  readonly commands: readonly { readonly name: string; readonly text: string }[];
}

/** The CLI entry point in a clone. The compiled release prints the same help, but starts faster. */
const source = join(root, "src/admin/cli/main.ts");

/** Collects the help texts in a child process. */
export function readHelp(): Help {
  const program = join(import.meta.dirname, "help-texts.ts");
  return JSON.parse(run(process.execPath, [program])) as Help;
}

/** Generates the man page from the help texts. */
export function manualPage({ general, commands }: Help): string {
  const date = new Date(Number(sourceTime()) * 1000).toISOString().slice(0, 10);
  const sections = commands.map(({ name, text }) => `.PD\n.SH "AKASA ${name.toUpperCase()}"\n${formatted(text)}`);
  return [
    `.TH AKASA 1 "${date}" "Akasa ${version()}" "User Commands"`,
    // Disable hyphenation and justification, so that options and commands can be copied.
    ".nh\n.ad l",
    ".SH NAME\nakasa \\- MQTT 3.1, 3.1.1 and 5.0 server",
    `.SH SYNOPSIS\n.B akasa\n.I command\n.RI [ options ]\n.SH DESCRIPTION\n${formatted(general)}`,
    ...sections,
    ".PD\n.SH FILES\n.TP\n.I /etc/akasa/akasa.yaml\nconfiguration of the service\n.TP\n.I /var/lib/akasa\nits data",
    "",
  ].join("\n");
}

/**
 * Converts a help text to roff, so that man can wrap it. A line indented by two spaces is an option or an example,
 * usually followed by a description. Lines with deeper indentation continue that description.
 */
function formatted(help: string): string {
  return help.trim().split("\n").map(formattedLine).join("\n");
}

function formattedLine(line: string): string {
  // PD sets the paragraph spacing: none between options.
  if (line === "") return ".PD\n.PP";
  const usage = /^Usage: (.*)/.exec(line)?.[1];
  if (usage !== undefined) return `.B ${escaped(usage)}`;
  const heading = /^(\w+(?: \w+){0,3}):$/.exec(line)?.[1];
  if (heading !== undefined) return `.SS ${heading}`;
  const [, name, meaning] = /^ {2}(\S.*?)(?: {2,}(\S.*))?$/.exec(line) ?? [];
  if (name === undefined) return escaped(line.trim());
  return `.PD 0\n.TP\n.B ${escaped(name)}${meaning === undefined ? "" : `\n${escaped(meaning)}`}`;
}

/** Escapes characters that man would treat as macros or convert to typographic characters. */
function escaped(text: string): string {
  const signs: Readonly<Record<string, string>> = {
    "\\": "\\e",
    "-": "\\-",
    "'": "\\(aq",
    '"': "\\(dq",
    "`": "\\(ga",
    "^": "\\(ha",
    "~": "\\(ti",
  };
  const exact = text.replace(/[\\\-'"`^~]/g, (sign) => signs[sign] ?? sign).replace(/^\./, "\\&.");
  // JSON has no spaces to break lines at.
  return exact.replaceAll(",\\(dq", ",\\:\\(dq");
}

/** Generates the shell completion script for commands and options. */
export function completion(shell: "bash" | "zsh" | "fish", program: string = source): string {
  return run(process.execPath, [program, "completion", shell]);
}
