import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { addonFingerprint } from "./release/native-addons.ts";
import { reportSkippedRun } from "./expected-skips.ts";
import { Report } from "./runner/report.ts";
import { runJobs } from "./runner/run-jobs.ts";
import { testJobs } from "./runner/test-jobs.ts";

// Runs the native transport tests with AddressSanitizer and UndefinedBehaviorSanitizer. Not part of `npm run check`,
// because it takes a minute.

const root = join(import.meta.dirname, "..");
const contracts = ["src/network/listener/channel-contract.test.ts", "src/network/transport/channel-contract.test.ts"];
const tests = [
  "src/network/listener/native-tls.test.ts",
  "src/network/transport/listening-socket.test.ts",
  "src/network/transport/native-transport.test.ts",
];

/** The sanitizer runtime to preload, or undefined if the compiler has none. */
function runtimeLibrary(): string | undefined {
  const { error, stdout } = spawnSync("g++", ["-print-file-name=libasan.so"], { encoding: "utf8" });
  const file = error === undefined ? stdout.trim() : "";
  return file.startsWith("/") && existsSync(file) ? file : undefined;
}

async function main(): Promise<boolean> {
  const library = runtimeLibrary();
  if (library === undefined)
    return reportSkippedRun("sanitizers", "g++ with libasan.so is missing (apt-get install g++)");
  const compiler = spawnSync("g++", ["--version"], { encoding: "utf8" }).stdout;
  const folder = join(homedir(), `.cache/akasa-tests/sanitized/${addonFingerprint(compiler)}/`);
  mkdirSync(folder, { recursive: true });
  const addon = join(folder, "akasa-transport.node");
  const build = ["native/install.js", "--sanitize", addon];
  if (!existsSync(addon) && spawnSync(process.execPath, build, { cwd: root, stdio: "inherit" }).status !== 0)
    return false;
  // The test processes inherit these variables.
  Object.assign(process.env, {
    LD_PRELOAD: library,
    TEST_ADDON_FOLDER: folder,
    // Node.js does not free all memory on exit, and its own memory use causes false positives.
    // Recording a long stack trace for each allocation of V8 and OpenSSL would take much of the time.
    ASAN_OPTIONS: "detect_leaks=0:abort_on_error=1:halt_on_error=1:malloc_context_size=2",
    UBSAN_OPTIONS: "halt_on_error=1:print_stacktrace=1",
  });
  const report = new Report();
  // Only the addon is instrumented, and the other kinds of channel never call it.
  const jobs = [
    ...testJobs("sanitizers", contracts, { namePattern: "epoll|io_uring" }),
    ...testJobs("sanitizers", tests),
  ];
  // One file at a time, because CI counts this script as one job.
  for (const job of jobs) await runJobs([job], root, report);
  const isClean = report.finish();
  if (isClean) process.stdout.write("\nthe native transport is clean\n");
  return isClean;
}

if (!(await main())) process.exitCode = 1;
