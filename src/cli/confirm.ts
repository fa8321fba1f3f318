import { createInterface } from "node:readline";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";

/**
 * Asks on a terminal before data is deleted.
 * @param effect what the command is about to do, such as "this deletes 3 messages"
 * @throws CommandError if the user declines, or if standard input is not a terminal
 */
export async function confirm(effect: string): Promise<void> {
  if (!process.stdin.isTTY) throw new CommandError(ExitCode.failure, `${effect}; add --yes to confirm`);
  const lines = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`akasa: ${effect}. Continue? [y/N] `);
  const reply = await lines[Symbol.asyncIterator]().next();
  lines.close();
  if (reply.done === true || !/^y(?:es)?$/i.test(reply.value.trim())) {
    throw new CommandError(ExitCode.failure, "canceled; nothing was changed");
  }
}
