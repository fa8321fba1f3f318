// Adds a released commit to the compatibility check: node scripts/compatibility/record-release.ts COMMIT
import { checkOut } from "./check-out.ts";
import { saveSnapshot, takeSnapshot } from "./snapshots.ts";

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^\w[\w.-]*$/.test(commit)) throw new Error("usage: record-release.ts COMMIT");

using folder = checkOut(commit);
process.stdout.write(`${saveSnapshot(commit, await takeSnapshot(folder.path))}\n`);
