// Loaded first into a broker, also into its threads. All its clocks are ahead by the milliseconds in a file, so that a
// scenario can let idle time pass.
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";

const skipped = (): number => Number(readFileSync(process.env["TEST_SKIPPED_FILE"] ?? "", "utf8"));
const [wall, monotonic, uptime] = [Date.now, performance.now.bind(performance), os.uptime];
const precise = process.hrtime.bigint.bind(process.hrtime);
Date.now = () => wall() + skipped();
performance.now = () => monotonic() + skipped();
process.hrtime.bigint = () => precise() + BigInt(skipped()) * 1_000_000n;
os.uptime = () => uptime() + skipped() / 1000;
syncBuiltinESMExports();
