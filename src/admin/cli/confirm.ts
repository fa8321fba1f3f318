import { createInterface } from "node:readline";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";
import { safeText } from "./safe-text.ts";

/**
 * Asks on a terminal before data is deleted.
 * @param effect what the command is about to do, such as "this deletes 3 messages"
 * @throws CommandError if the user declines, or if standard input is not a terminal
 */
export async function confirm(effect: string, exitCode: ExitCode = ExitCode.failure): Promise<void> {
  if (!process.stdin.isTTY) throw new CommandError(exitCode, `${effect}; add --yes to confirm`);
  if (!(await ask(`${effect}. Continue?`))) throw new CommandError(ExitCode.failure, "canceled; nothing was changed");
}

/** Returns true if the user agrees on a terminal. */
export async function ask(question: string): Promise<boolean> {
  if (!process.stdin.isTTY) return false;
  const lines = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`akasa: ${question} [y/N] `);
  const reply = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return reply.done !== true && /^y(?:es)?$/i.test(reply.value.trim());
}

/** The option of commands that call {@link confirmOnTerminal}. */
export interface ConfirmOptions {
  readonly yes?: boolean;
}

/**
 * Like {@link confirm}, but a command without a terminal continues, so that existing scripts keep working.
 * @param effectOf called only if the user would be asked; returns null if the command would delete nothing
 * @throws CommandError if the user declines
 */
export async function confirmOnTerminal(
  { yes }: ConfirmOptions,
  effectOf: () => Promise<string | null> | string | null,
): Promise<void> {
  if (yes === true || !process.stdin.isTTY) return;
  const effect = await effectOf();
  if (effect !== null) await confirm(effect);
}

/** The refusal of a change that needs confirmation. The message describes the effect of the change. */
export class UnconfirmedError extends CommandError {
  constructor(effect: string) {
    super(ExitCode.failure, effect);
  }
}

/**
 * Makes a change, and repeats it with `confirm` if it fails with an {@link UnconfirmedError} and the user agrees. Even
 * with `--yes`, the first attempt has no `confirm`, because earlier brokers reject that field.
 * @throws CommandError as {@link confirm}
 */
export async function confirmIfNeeded<Result>(
  { yes }: ConfirmOptions,
  change: (confirmation: { readonly confirm?: true }) => Promise<Result>,
  exitCode?: ExitCode,
): Promise<Result> {
  try {
    return await change({});
  } catch (error) {
    if (!(error instanceof UnconfirmedError)) throw error;
    if (yes !== true) await confirm(safeText(error.message), exitCode);
    return change({ confirm: true });
  }
}
