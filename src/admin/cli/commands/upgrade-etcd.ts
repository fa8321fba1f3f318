import { systemClock } from "../../../foundation/base/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { loadConfigFile } from "../load-config-file.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

/** `akasa cluster upgrade-etcd`: upgrades the etcd members one at a time, and prints each step. */
export async function upgradeEtcdOf({ config, to }: { readonly config: string; readonly to?: string }): Promise<void> {
  const { cluster } = loadConfigFile(config).config;
  if (cluster === null) throw new CommandError(ExitCode.config, `${config}: has no cluster section`);
  const { upgradeEtcd } = await import("../../../server/cluster/mod.ts");
  const print = (line: string): void => void process.stdout.write(`${safeText(line)}\n`);
  const onUpgraded = (node: string, version: string): void => print(`${node} runs etcd ${version}`);
  print(`all members run etcd ${await upgradeEtcd(cluster, { clock: systemClock, to, onUpgraded })}`);
}
