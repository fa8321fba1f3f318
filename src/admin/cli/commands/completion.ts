// Generates completion scripts for bash, zsh and fish from the command definitions.

import { Argument, type Command } from "commander";

const examples = `
Examples:
  eval "$(akasa completion bash)"    in ~/.bashrc
  eval "$(akasa completion zsh)"     in ~/.zshrc, after compinit
  akasa completion fish | source     in ~/.config/fish/config.fish
`;

/** The completions of one command. */
interface CommandCompletions {
  /** For example `flows pause`. */
  readonly name: string;
  readonly options: readonly string[];
  readonly commands: readonly string[];
  /** The choices that can follow the command or one of its options. */
  readonly values: readonly { readonly behind: string; readonly choices: readonly string[] }[];
}

const shells = { bash: bashScript, zsh: zshScript, fish: fishScript } as const;

/** `akasa completion`. @param all loads the program with all of its commands */
export function addCompletion(program: Command, all: () => Promise<Command>): void {
  program
    .command("completion")
    .description("Print a script that completes commands and options in a shell.")
    .addArgument(new Argument("<shell>", "for which shell").choices(Object.keys(shells)))
    .addHelpText("after", examples)
    .action(async (shell: keyof typeof shells) => {
      process.stdout.write(shells[shell](tableOf(await all())));
    });
}

/** Lists the completions of a command and all its subcommands. The root command has an empty name. */
function tableOf(command: Command, name = ""): CommandCompletions[] {
  const help = command.createHelp();
  // A noun without a verb lists, and takes the options of `list`.
  const list = command.commands.find((one) => one.name() === "list");
  const options = help.visibleOptions(list ?? command).flatMap(({ long }) => (long === undefined ? [] : [long]));
  const inner = help.visibleCommands(command).filter((one) => one.name() !== "help");
  const own = { name, options, commands: inner.map((one) => one.name()), values: valuesOf(list ?? command) };
  // Aliases are not suggested, but their subcommands and options are.
  const descendants = inner.flatMap((one) =>
    [one.name(), ...one.aliases()].flatMap((word) => tableOf(one, `${name} ${word}`.trim())),
  );
  return [own, ...descendants];
}

function valuesOf(command: Command): CommandCompletions["values"] {
  const [argument] = command.registeredArguments;
  const candidates = [
    { behind: command.name(), choices: argument?.argChoices },
    ...command.options.map(({ long, argChoices }) => ({ behind: long ?? "", choices: argChoices })),
  ];
  return candidates.flatMap(({ choices = [], ...word }) => (choices.length === 0 ? [] : [{ ...word, choices }]));
}

/** Builds the `case` branches for choices, with `line` as the body. */
function branchesOf(table: readonly CommandCompletions[], line: (choices: string) => string): string {
  const branches = table.flatMap(({ name, values }) =>
    values.map(({ behind, choices }) => `    "${name} ${behind}") ${line(choices.join(" "))} ;;`),
  );
  return branches.join("\n");
}

/** Builds the `case` patterns for subcommands such as `flows pause`. */
function pairsOf(table: readonly CommandCompletions[]): string {
  return table.flatMap(({ name }) => (name.includes(" ") ? [`"${name}"`] : [])).join(" | ");
}

/** Avoids `mapfile`, which the bash 3.2 of macOS lacks. */
function bashScript(table: readonly CommandCompletions[]): string {
  const cases = table.map(({ name, options, commands }) => {
    return `    "${name}") flags="${options.join(" ")}" next="${commands.join(" ")}" ;;`;
  });
  return `_akasa() {
  local current="\${COMP_WORDS[COMP_CWORD]}" command="" flags="--help" next=""
  COMPREPLY=()
  if [ "$COMP_CWORD" -gt 1 ]; then command="\${COMP_WORDS[1]}"; fi
  if [ "$COMP_CWORD" -gt 2 ]; then
    case "$command \${COMP_WORDS[2]}" in
      ${pairsOf(table)}) command="$command \${COMP_WORDS[2]}" ;;
    esac
  fi
  case "$command" in
${cases.join("\n")}
  esac
  case "$command \${COMP_WORDS[COMP_CWORD-1]}" in
${branchesOf(table, (choices) => `next="${choices}"`)}
  esac
  if [[ "$current" == -* ]]; then next="$flags"; fi
  if [ -n "$next" ]; then COMPREPLY=($(compgen -W "$next" -- "$current")); fi
}
complete -o default -F _akasa akasa
`;
}

function zshScript(table: readonly CommandCompletions[]): string {
  const cases = table.map(({ name, options, commands }) => {
    return `    "${name}") flags=(${options.join(" ")}) next=(${commands.join(" ")}) ;;`;
  });
  return `#compdef akasa
_akasa() {
  local name="" flags next
  flags=(--help) next=()
  if (( CURRENT > 2 )); then name="$words[2]"; fi
  if (( CURRENT > 3 )); then
    case "$name $words[3]" in
      ${pairsOf(table)}) name="$name $words[3]" ;;
    esac
  fi
  case "$name" in
${cases.join("\n")}
  esac
  case "$name $words[CURRENT-1]" in
${branchesOf(table, (choices) => `next=(${choices})`)}
  esac
  if [[ "$words[CURRENT]" == -* ]]; then compadd -- $flags
  elif (( $#next > 0 )); then compadd -- $next
  else _files
  fi
}
if [ "$funcstack[1]" = "_akasa" ]; then _akasa; else compdef _akasa akasa; fi
`;
}

function fishScript(table: readonly CommandCompletions[]): string {
  const cases = table.map(({ name, options, commands }) => {
    return `    case "${name}"\n      set flags ${options.join(" ")}\n      set next ${commands.join(" ")}`;
  });
  const choices = table.flatMap(({ name, values }) =>
    values.map((value) => `    case "${name} ${value.behind}"\n      set next ${value.choices.join(" ")}`),
  );
  const pairs = table.flatMap(({ name }) => (name.includes(" ") ? [`"${name}"`] : []));
  return `function __akasa_words
  set -l words (commandline -opc)
  set -l name "$words[2]"
  set -l flags --help
  set -l next
  switch "$words[2] $words[3]"
    case ${pairs.join(" ")}
      set name "$words[2] $words[3]"
  end
  switch "$name"
${cases.join("\n")}
  end
  switch "$name $words[-1]"
${choices.join("\n")}
  end
  set -l current (commandline -ct)
  if string match -q -- "-*" "$current"
    printf "%s\\n" $flags
  else if test (count $next) -gt 0
    printf "%s\\n" $next
  else
    __fish_complete_path "$current"
  end
end
complete -c akasa -f -a "(__akasa_words)"
`;
}
