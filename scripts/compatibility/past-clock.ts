// Preloaded into a release while its data is recorded. Wherever and whenever a test opens that data, the broker has
// then been down for years, so every delayed message and delayed will is due.
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";

const offset = Number(process.env["CLOCK_OFFSET_MILLISECONDS"]);
const [now, uptime] = [Date.now, os.uptime];
Date.now = () => now() + offset;
// A later start with a lower uptime counts as a reboot, after which the broker trusts the wall clock.
os.uptime = () => uptime() + 1e9;
syncBuiltinESMExports();
