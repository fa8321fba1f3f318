import type { Command } from "commander";
import type { ApiSchemas } from "../../http/mod.ts";
import { addApiOptions, type ApiOptions, callApi } from "../api-connection.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

const more = `
Does the same as SIGHUP, and prints the keys that took effect and the keys that need a restart. If a file is invalid,
its previous content stays in effect and the exit code is 1. In a cluster, run the command for each node.
`;

/** `akasa reload` */
export function addReload(program: Command): void {
  const command = program.command("reload").description("Reload the configuration of a running broker.");
  addApiOptions(command.addHelpText("after", more)).action(reload);
}

async function reload(options: ApiOptions): Promise<void> {
  const result = (await (await callApi(options, "/reload", { method: "POST" })).json()) as ApiSchemas["Reloaded"];
  const { applied, requiresRestart, problems = [] } = result;
  const lines = [
    ...applied.map((key) => `applied: ${key}`),
    ...requiresRestart.map((key) => `needs a restart: ${key}`),
  ];
  if (lines.length === 0 && problems.length === 0) lines.push("reloaded; no setting has changed");
  const output = options.json === true ? [JSON.stringify(result)] : lines.map(safeText);
  process.stdout.write(output.map((line) => `${line}\n`).join(""));
  if (problems.length === 0) return;
  const errors = problems.map((problem) => `${safeText(problem)}; the previous content stays in effect`);
  throw new CommandError(ExitCode.failure, errors.join("\n"));
}
