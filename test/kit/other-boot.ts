// Loaded first into a program under test, also into its threads: the machine has another boot id and uptime for it.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";

const { existsSync, readFileSync } = fs;
const { now } = Date;
Object.assign(fs, {
  // No time server has set the clock of the simulated machine.
  existsSync: (path: string) => path !== "/run/systemd/timesync/synchronized" && existsSync(path),
  readFileSync: (...args: Parameters<typeof readFileSync>) =>
    args[0] === "/proc/sys/kernel/random/boot_id" ? process.env["TEST_BOOT"] : readFileSync(...args),
});
os.uptime = () => (now() - Number(process.env["TEST_BOOTED_AT"])) / 1000;
syncBuiltinESMExports();
