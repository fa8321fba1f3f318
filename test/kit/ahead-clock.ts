// Loaded first into a program under test, also into its threads: the clock on the wall is ahead for it, as on a machine
// whose clock nobody keeps right. A test steps the clock by writing milliseconds to the file TEST_CLOCK_STEP_FILE.
import { readFileSync } from "node:fs";

const ahead = Number(process.env["TEST_AHEAD_MILLISECONDS"] ?? 0);
const stepFile = process.env["TEST_CLOCK_STEP_FILE"];
const { now } = Date;
Date.now = () => now() + ahead + (stepFile === undefined ? 0 : Number(readFileSync(stepFile, "utf8")));
