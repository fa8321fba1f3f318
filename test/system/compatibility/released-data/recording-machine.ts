import { readTimeMark } from "../../../fixtures/store/stored-entries.ts";
import { StoreView } from "../../../../src/storage/store/mod.ts";
import { machineVariables } from "../../../kit/machine-variables.ts";

/** Simulates the machine that wrote the directory, running ever since. Its uptime confirms the years of downtime. */
export async function recordingMachine(path: string): Promise<string[]> {
  await using view = await StoreView.ofStopped(path, {});
  const { uptime = null, wall = 0 } = (await readTimeMark(view.borrow().database)) ?? {};
  return uptime === null ? [] : machineVariables({ boot: uptime.boot, bootedAt: wall - uptime.milliseconds });
}
