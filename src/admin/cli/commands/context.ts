import type { Command } from "commander";
import { addApiOptions, type ApiOptions, callApi, contextOf } from "../api-connection.ts";
import { contextFile, readContext, removeContext, writeContext } from "../saved-context.ts";

const more = `
Example:
  akasa context save --url https://broker.example:8881 --key $KEY
  akasa status
`;

/** `akasa context` */
export function addContext(program: Command): void {
  const context = program
    .command("context")
    .description("Save the broker URL and API key that other commands use.")
    .addHelpText("after", more);
  context
    .command("show", { isDefault: true })
    .description("Show the saved URL.")
    .action(() => {
      process.stdout.write(`${readContext()?.url ?? "no saved context; use akasa context save"}\n`);
    });
  const save = context.command("save").description("Verify and save a URL and an API key.");
  addApiOptions(save).action(saveContext);
  context
    .command("remove")
    .description("Delete the saved URL and API key.")
    .action(() => removeContext());
}

async function saveContext(options: ApiOptions): Promise<void> {
  const found = contextOf(options);
  await callApi(found, "/session");
  writeContext(found);
  if (options.json !== true) process.stdout.write(`${found.url} is saved in ${contextFile()}\n`);
}
