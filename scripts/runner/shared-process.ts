// Runs the test files in its arguments one after another, so that they load the broker's modules only once. Each file
// becomes a suite, which confines its top-level hooks. A test around the suite reports the file's cost.
import { describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { childCpuSeconds } from "./cpu-time.ts";

let reportedSeconds = 0;
for (const file of process.argv.splice(2)) {
  void test(file, async (context) => {
    void describe(file, async () => {
      await import(pathToFileURL(file).href);
    });
    // Subtests run in order, so this empty subtest ends after the suite.
    await context.test(file);
    const { user, system } = process.cpuUsage();
    const seconds = (user + system) / 1e6 + childCpuSeconds();
    context.diagnostic(`cpu_seconds ${seconds - reportedSeconds}`);
    reportedSeconds = seconds;
  });
}
