import type { Command } from "commander";
import { callApi, localBrokerOf } from "../api-connection.ts";

const more = `
Run it on the broker's machine, as the broker's user or as root. The link logs in as an administrator. It works once,
and for one hour.
`;

/** `akasa dashboard` */
export function addDashboard(program: Command): void {
  program
    .command("dashboard")
    .description("Print a login link for the dashboard of the local broker.")
    .option("--data-dir <folder>", "data directory of the broker, if it is not found automatically")
    .addHelpText("after", more)
    .action(async ({ dataDir }: { readonly dataDir?: string }) => {
      const response = await callApi({ dataDir: localBrokerOf(dataDir).dataDirectory }, "/session/link", {
        method: "POST",
      });
      process.stdout.write(`${((await response.json()) as { readonly link: string }).link}\n`);
    });
}
