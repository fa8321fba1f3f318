import { basename } from "node:path";
import type { Command } from "commander";

import { describeLoss, repairFolder } from "../../../storage/archive/mod.ts";
import { becomeOwnerOf } from "../data-owner.ts";

const help = `
Builds a new store from everything that is readable, and lists what is lost. The damaged files are moved to the
directory "corrupt". The disk needs space for a second copy of the data.

  akasa repair akasa-data
`;

/** `akasa repair` */
export function addRepair(program: Command): void {
  program
    .command("repair")
    .description("Repair the damaged data directory of a stopped broker.")
    .argument("<data-dir>", "the data directory (data_dir in the configuration)")
    .option("--force", "also repair if the whole database is unreadable, or if it belongs to a cluster node")
    .addHelpText("after", help)
    .action(async (folder: string, { force }: { readonly force?: true }) => {
      becomeOwnerOf(folder);
      const { losses, orphanedSessions, renamed, originals } = await repairFolder(folder, { force: force === true });
      const lines = losses.map((loss) => describeLoss("file" in loss ? { ...loss, file: basename(loss.file) } : loss));
      if (orphanedSessions > 0) lines.push(`the subscriptions and messages of ${orphanedSessions} lost sessions`);
      for (const { kind, name } of renamed)
        lines.push(`the name and settings of a ${kind}; its messages are in ${name}`);
      const list = lines.length === 0 ? "Nothing was lost.\n" : `Lost:\n${lines.map((line) => `  ${line}\n`).join("")}`;
      process.stdout.write(`${folder}: repaired. The previous files are in ${originals}.\n${list}`);
    });
}
