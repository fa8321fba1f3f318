import { run } from "../../src/admin/cli/mod.ts";
import type { Help } from "./command-pages.ts";

// Prints the help of `akasa` and of every command as JSON. Starting one process per command would take a minute.
const { stdout } = process;
const print = stdout.write.bind(stdout);

async function helpOf(...words: readonly string[]): Promise<string> {
  let text = "";
  stdout.write = (piece: string | Uint8Array) => {
    text += String(piece);
    return true;
  };
  await run([...words, "--help"]);
  stdout.write = print;
  return text;
}

/** The commands that a help text lists, under any heading between the options and the "help" command. */
function commandsIn(help: string): string[] {
  const list = /^Options:\n(?: {2}.*\n)+\n([^]*?)^ {2}help \[command\]/m.exec(help)?.[1] ?? "";
  return Array.from(list.matchAll(/^ {2}([a-z][a-z-]*)/gm), ([, name = ""]) => name);
}

const general = await helpOf("--all");
const commands: { name: string; text: string }[] = [];
for (const name of commandsIn(general)) {
  const text = await helpOf(name);
  commands.push({ name, text });
  // Subcommands, such as `flows pause`.
  for (const word of commandsIn(text)) commands.push({ name: `${name} ${word}`, text: await helpOf(name, word) });
}
print(JSON.stringify({ general, commands } satisfies Help));
