// Runs the test files in its arguments one after another, so that they load the broker's modules only once.
import { flushCompileCache } from "node:module";
import { pathToFileURL } from "node:url";
import { childCpuSeconds } from "./cpu-time.ts";
import { loadNodeTest, pauseTracking, resumeTracking } from "./promise-tracking.ts";

const { describe, test } = loadNodeTest();
const files = process.argv.splice(2);
let reportedSeconds = 0;

async function declareTests(file: string): Promise<void> {
  await import(pathToFileURL(file).href);
  pauseTracking();
  // Otherwise other processes would compile the same modules until this one exits.
  flushCompileCache();
}

/** The suite confines the file's top-level hooks. A test around the suite reports the file's cost. */
function runAsSuite(file: string): void {
  void test(file, async (context) => {
    resumeTracking();
    void describe(file, () => declareTests(file));
    // Subtests run in order, so this empty subtest ends after the suite.
    await context.test(file);
    const { user, system } = process.cpuUsage();
    const seconds = (user + system) / 1e6 + childCpuSeconds();
    context.diagnostic(`cpu_seconds ${seconds - reportedSeconds}`);
    reportedSeconds = seconds;
  });
}

for (const file of files) {
  if (files.length === 1) await declareTests(file);
  else runAsSuite(file);
}
