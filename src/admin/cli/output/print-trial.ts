import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";

/** The result of running rules or a flow on a sample message. */
export interface TriedMessage {
  /** The output: the message's line number, then the result. */
  readonly lines: readonly string[];
  readonly isExpected: boolean;
}

/**
 * Prints the result of each message.
 * @throws CommandError if a result is not as expected
 */
export async function printTrial(results: AsyncIterable<TriedMessage>): Promise<void> {
  let count = 0;
  let mismatches = 0;
  for await (const { lines, isExpected } of results) {
    process.stdout.write(`${lines.join("\n   ")}\n`);
    count++;
    if (!isExpected) mismatches++;
  }
  process.stdout.write(`${count} messages, ${mismatches} not as expected\n`);
  if (mismatches > 0)
    throw new CommandError(ExitCode.failure, `${mismatches} of ${count} messages are not as expected`);
}
