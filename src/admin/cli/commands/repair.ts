import { basename, join } from "node:path";
import { type Command, Option } from "commander";

import {
  acknowledgeRepairs,
  checkDataFolder,
  describeLoss,
  readRepairReports,
  repairFolder,
} from "../../../storage/archive/mod.ts";
import { becomeOwnerOf } from "../data-owner.ts";
import { safeText } from "../safe-text.ts";

const help = `
Builds a new store from everything that is readable, and lists what is lost. The damaged files are moved to the
directory "corrupt". The disk needs space for a second copy of the data.

A broker repairs small damage automatically. --report and --acknowledge also work while it runs.

  akasa repair akasa-data
  akasa repair akasa-data --report
`;

/** `akasa repair` */
export function addRepair(program: Command): void {
  program
    .command("repair")
    .description("Repair the damaged data directory of a stopped broker.")
    .argument("<data-dir>", "the data directory (data_dir in the configuration)")
    .option(
      "--force",
      "also repair a wholly unreadable database or a cluster node, or if a purge or a suspension may be undone",
    )
    .addOption(new Option("--report", "only list what automatic repairs have lost").conflicts("force"))
    .addOption(new Option("--acknowledge", "like --report, and end the problem storeRepaired").conflicts("force"))
    .addHelpText("after", help)
    .action(async (folder: string, { force, report, acknowledge }: Partial<Record<string, true>>) => {
      // If FORMAT is lost, only the store may show who owns the data.
      for (const path of [folder, join(folder, "store"), join(folder, "db")]) becomeOwnerOf(path);
      if (report ?? acknowledge) return printReports(folder, acknowledge ? acknowledgeRepairs : readRepairReports);
      const { losses, orphanedSessions, renamed, originals } = await repairFolder(folder, { force: force === true });
      const lines = losses.map((loss) => describeLoss("file" in loss ? { ...loss, file: basename(loss.file) } : loss));
      if (orphanedSessions > 0) lines.push(`the subscriptions and messages of ${orphanedSessions} lost sessions`);
      for (const { kind, name } of renamed)
        lines.push(`the name and settings of a ${kind}; its messages are in ${name}`);
      const list = lines.length === 0 ? "Nothing was lost.\n" : `Lost:\n${lines.map((line) => `  ${line}\n`).join("")}`;
      return void process.stdout.write(`${folder}: repaired. The previous files are in ${originals}.\n${list}`);
    });
}

async function printReports(folder: string, read: typeof readRepairReports): Promise<void> {
  await checkDataFolder(folder);
  const lines = (await read(folder)).flatMap(({ name, time, lost, affected }) =>
    [`${time} ${name} lost ${lost}`].concat(
      Object.entries(affected).map(([what, names]) => `  ${what}: ${names.join(", ")}`),
    ),
  );
  process.stdout.write(`${lines.map(safeText).join("\n") || "No unacknowledged repairs."}\n`);
}
