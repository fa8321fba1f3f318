import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import type { MissingMessages } from "../../archive/mod.ts";
import { addApiOptions, type ApiOptions, callApi, readChunks } from "../api-connection.ts";
import { ExitCode } from "../exit-code.ts";
import { Progress } from "../output/progress.ts";
import { CommandError } from "../report-error.ts";

const more = `
Takes a consistent snapshot of sessions, messages, streams and queues without interrupting clients. To restore:
  akasa import new-data < akasa.ndjson
  akasa cluster restore --config akasa.yaml akasa.ndjson
`;

const endLineStart = '{"kind":"end"';

/** `akasa backup` */
export function addBackup(program: Command): void {
  const command = program
    .command("backup")
    .description("Back up the data of a running broker.")
    .argument("<file>", "output file; an existing file is replaced when the backup is complete")
    .addHelpText("after", more);
  addApiOptions(command).action(backup);
}

async function backup(file: string, options: ApiOptions): Promise<void> {
  using progress = new Progress("characters saved");
  const response = await callApi(options, "/backup");
  const unfinished = `${file}.unfinished`;
  // The backup is private to its owner, and is fsynced before it replaces an earlier backup.
  const output = createWriteStream(unfinished, { mode: 0o600, flush: true });
  await once(output, "open");
  let characters = 0;
  let end = "";
  const counted = async function* (): AsyncGenerator<string> {
    for await (const text of readChunks(response)) {
      characters += text.length;
      progress.add(text.length);
      end = lastLineOf(end + text);
      yield text;
    }
  };
  try {
    // The pipeline reports a full disk even while it waits for the broker.
    await pipeline(counted(), output);
    if (!end.startsWith(endLineStart) || !end.endsWith("\n"))
      throw new CommandError(ExitCode.failure, "the backup was cut off; see the broker's log for the cause");
    const { missing } = JSON.parse(end) as { readonly missing?: readonly MissingMessages[] };
    if (missing !== undefined) {
      // An earlier backup may still have the missing messages.
      const incomplete = `${file}.incomplete`;
      await rename(unfinished, incomplete);
      // Loaded on demand, because it loads the store.
      const { missingText } = await import("../output/report-missing.ts");
      throw new CommandError(
        ExitCode.failure,
        `the backup is incomplete, and was saved as ${incomplete}. ${missingText(missing)}`,
      );
    }
    await rename(unfinished, file);
  } catch (error) {
    await rm(unfinished, { force: true });
    throw error;
  }
  progress[Symbol.dispose]();
  if (options.json !== true) process.stdout.write(`${file}: ${characters} characters\n`);
}

/** Returns the last line, which may be unfinished. Any line but the end line is shortened, because it can be huge. */
function lastLineOf(text: string): string {
  const line = text.slice(text.lastIndexOf("\n", text.length - 2) + 1);
  if (line.startsWith(endLineStart)) return line;
  return line.endsWith("\n") ? "" : line.slice(0, endLineStart.length);
}
