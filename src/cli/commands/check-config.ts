import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";

import { formatDuration } from "../../base/mod.ts";
import { type Config, createManagedFiles, hasManagedFiles, loadConfig } from "../../config/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { asRootOption, loadConfigAsOwner } from "../load-config-file.ts";
import { createLineLogger } from "../../daemon/mod.ts";
import { CommandError } from "../report-error.ts";
import { warningLine } from "../output/warning-line.ts";

/** `akasa check-config` */
export function addCheckConfig(program: Command): void {
  program
    .command("check-config")
    .description("Validate a configuration file and the files that it references.")
    .argument("<file>", "the configuration file; AKASA_... environment variables override it, as for start")
    .option(...asRootOption)
    .addHelpText("after", "\nExit code 0: valid. 78: invalid; errors are listed with line numbers.\n")
    .action(checkConfig);
}

async function checkConfig(file: string, options: { readonly asRoot?: boolean }): Promise<void> {
  const { config: loaded, warnings } = loadConfigAsOwner(file, options);
  using scratch = new DisposableStack();
  const config = loaded.managed_files && !hasManagedFiles(loaded) ? withScratchFiles(file, scratch) : loaded;
  for (const warning of warnings) process.stdout.write(`warning: ${warningLine(warning)}\n`);
  const logger = createLineLogger({ level: "warn", format: "text", nodeId: config.node_id });
  // Loaded on demand, so that `akasa --help` does not load the broker.
  const { problemsInFiles } = await import("../../broker/mod.ts");
  const inFiles = await problemsInFiles(config, logger, ({ authenticator, users, slowUsers, seconds, advice }) => {
    const time = formatDuration(seconds);
    const counts = `users: ${users}, with slow hashes: ${slowUsers}`;
    const remedy = advice === undefined ? "" : `; to shorten it, ${advice}`;
    process.stdout.write(`${authenticator}: a full reconnect takes about ${time} (${counts})${remedy}\n`);
  });
  const problems = [...inFiles];
  const { http: listener } = config.listeners;
  if (listener !== null) {
    const { problemsInAccounts } = await import("../../http/mod.ts");
    problems.push(...(await problemsInAccounts(listener, logger)));
  }
  if (problems.length > 0) throw new CommandError(ExitCode.config, problems.map(({ message }) => message).join("\n"));
  const { hiddenRuleWarnings } = await import("../hidden-rule-warnings.ts");
  for (const warning of hiddenRuleWarnings(config)) process.stdout.write(`warning: ${warning}\n`);
  process.stdout.write(`${file}: no errors\n`);
}

/** Creates the files of the first start in a temporary directory, because a check must not write to data_dir. */
function withScratchFiles(file: string, scratch: DisposableStack): Config {
  const folder = mkdtempSync(join(tmpdir(), "akasa-check-"));
  scratch.defer(() => rmSync(folder, { recursive: true, force: true }));
  const { config } = loadConfig({ file, env: { ...process.env, AKASA_DATA_DIR: folder } });
  createManagedFiles(config);
  return config;
}
