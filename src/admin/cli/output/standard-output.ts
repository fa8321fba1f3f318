import { ExitCode } from "../exit-code.ts";

/**
 * Handles write errors on standard output. A closed pipe (`akasa sub | head`) is not an error, but a full disk is: a
 * truncated export must not look complete. A broker keeps running, and logs again when space is available.
 */
export function watchOutput(command: string | undefined): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (command === "start") return;
    if (error.code === "EPIPE") process.exit(ExitCode.success);
    process.stderr.write(`akasa: standard output cannot be written: ${error.message}\n`);
    process.exit(ExitCode.failure);
  });
  // There is no stream left on which to report this.
  process.stderr.on("error", () => {});
}

/** Resolves when all output is flushed, or when {@link watchOutput} has seen the failure. */
export async function outputWritten(): Promise<void> {
  await new Promise<void>((resolve) => process.stdout.write("", () => resolve()));
}
