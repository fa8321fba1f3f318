import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import type { Job } from "./job.ts";
import { Report } from "./report.ts";
import { runJobs } from "./run-jobs.ts";

interface Outcome {
  readonly passed: boolean;
  readonly report: string;
}

const scheduling = { section: "samples", locks: [], secondsMax: 60 };

async function outcomeOf(jobs: readonly Job[], folder: string): Promise<Outcome> {
  // With this variable, node:test refuses to start other test files.
  const context = process.env["NODE_TEST_CONTEXT"];
  delete process.env["NODE_TEST_CONTEXT"];
  try {
    let text = "";
    const report = new Report((part) => (text += part));
    await runJobs(jobs, folder, report);
    return { passed: report.finish(), report: text };
  } finally {
    if (context !== undefined) process.env["NODE_TEST_CONTEXT"] = context;
  }
}

/** Runs a test file with this text. `next` is the text of a second file in the same process. */
function reportOf(
  text: string,
  { checksSkips = false, next = "", variant = {}, secondsMax = 60 } = {},
): Promise<Outcome> {
  const folder = temporaryFolder("report");
  const texts = { "sample.test.mjs": text, ...(next === "" ? {} : { "next.test.mjs": next }) };
  for (const [file, body] of Object.entries(texts))
    writeFileSync(join(folder, file), `import test from "node:test";\n${body}\n`);
  process.env["TEST_CHECK_SKIPS"] = checksSkips ? "1" : "0";
  return outcomeOf([{ ...scheduling, kind: "tests", files: Object.keys(texts), variant, secondsMax }], folder);
}

test("a run in which all passed ends with node's own summary lines", async () => {
  const { passed, report } = await reportOf('test("a", () => {}); test("b", () => {});');
  assert.equal(passed, true);
  assert.match(report, /^✔ sample\.test\.mjs \(2, [\d.]+ s, [\d.]+ s CPU\)$/m);
  assert.match(report, /^ℹ tests 2\n(?:ℹ .*\n)*ℹ pass 2\nℹ fail 0$/m);
});

test("a failure is reported with its file, name and reason, and fails the run", async () => {
  const { passed, report } = await reportOf('test("breaks", () => { throw new Error("because of this"); });');
  assert.equal(passed, false);
  assert.match(report, /^✖ sample\.test\.mjs:2 breaks\n {4}Error: because of this$/m);
  assert.match(report, /^ℹ fail 1$/m);
});

test("a file that cannot be loaded fails the run", async () => {
  const { passed, report } = await reportOf('import "./missing.ts";');
  assert.equal(passed, false);
  assert.match(report, /missing\.ts/);
});

test("the end of the report has the reason of a failure again", async () => {
  const { report } = await reportOf('test("breaks", () => { throw new Error("because of this"); });');
  assert.match(report, /^failed:\n✖ sample\.test\.mjs:2 breaks\n {4}Error: because of this$/m);
});

test("a file whose process is ended names the test that it was in", async () => {
  // What the process has told is on its way before it ends.
  const stuck = 'setImmediate(() => process.stdout.write("", () => process.kill(process.pid, "SIGKILL")))';
  const { report } = await reportOf(`test("a", () => {}); test("stuck", () => new Promise(() => ${stuck}));`);
  assert.match(report, /^failed:\n✖ sample\.test\.mjs has ended in: stuck$/m);
});

test("skipped tests are reported once per reason", async () => {
  const { passed, report } = await reportOf(
    'for (const name of "ab") test(name, { skip: "no client here" }, () => {});',
  );
  assert.equal(passed, true);
  assert.match(report, /^﹣ skipped 2: no client here$/m);
});

const skips = {
  "a skip option": 'test("a", { skip: "no client here" }, () => {});',
  "a skip at run time": 'test("a", (context) => context.skip("no client here"));',
  "a skip without a reason": 'test.skip("a", () => {});',
  "a skipped suite": 'test.describe("a", { skip: "no client here" }, () => test("b", () => {}));',
  "a failing todo test": 'test.todo("a", () => { throw new Error("broken"); });',
};

for (const [kind, text] of Object.entries(skips)) {
  test(`in CI, ${kind} that is not expected fails the run`, async () => {
    const { passed, report } = await reportOf(text, { checksSkips: true });
    assert.equal(passed, false);
    assert.match(report, /^✖ sample\.test\.mjs a was skipped for a reason that is not in /m);
  });
}

test("in CI, an expected skip and a disabled skip option pass", async () => {
  const text = 'test("a", { skip: "zsh is not installed" }, () => {}); test("b", { skip: false }, () => {});';
  const { passed, report } = await reportOf(text, { checksSkips: true });
  assert.equal(passed, true);
  assert.match(report, /^﹣ skipped 1: zsh is not installed$/m);
});

test("a variant reaches the test, and the command that reruns a failure", async () => {
  const text = 'test("a", () => { throw new Error(`${process.env.TEST_SHARDS} shards`); });';
  const { report } = await reportOf(text, { variant: { shards: "3" } });
  assert.match(report, /Error: 3 shards[^]*rerun: npm test -- sample\.test\.mjs --shards 3$/m);
});

test("a file that never ends is killed", async () => {
  const { passed, report } = await reportOf("for (;;);", { secondsMax: 0.1 });
  assert.equal(passed, false);
  assert.match(report, /timed out after 0\.1 s/);
});

test("a failed script fails the run, and later jobs still run", async () => {
  const jobs = ["process.exit(1)", "0"].map((code): Job => {
    return { ...scheduling, kind: "script", args: ["-e", code], env: {}, locks: ["machine"] };
  });
  const { passed, report } = await outcomeOf(jobs, temporaryFolder("report"));
  assert.equal(passed, false);
  assert.match(report, /^✖ -e process[^]*^✔ -e 0 /m);
});

test("files in a shared process keep their own hooks and results", async () => {
  const text =
    'test.beforeEach(() => { globalThis.calls = (globalThis.calls ?? 0) + 1; }); await 0; test("a", () => {});';
  const next = 'for (const name of "bc") test(name, (context) => context.assert.equal(globalThis.calls, 1));';
  const { passed, report } = await reportOf(text, { next });
  assert.equal(passed, true, report);
  assert.match(report, /^✔ sample\.test\.mjs \(1, .*\n✔ next\.test\.mjs \(2, /m);
});

const faults = {
  "a failed test": 'test("a", () => { throw new Error("broken"); });',
  "a failed hook": 'test.after(() => { throw new Error("broken"); }); test("a", () => {});',
  "a file that cannot be loaded": 'import "./broken.js";',
  "an exception after a test": 'test("a", () => { setImmediate(() => { throw new Error("broken"); }); });',
};

for (const [kind, text] of Object.entries(faults)) {
  test(`in a shared process, ${kind} fails the run, and the next file still runs`, async () => {
    const { passed, report } = await reportOf(text, { next: 'test("b", () => {});' });
    assert.equal(passed, false);
    assert.match(report, /broken/);
    assert.match(report, /^✔ next\.test\.mjs \(1, /m);
  });
}

for (const [place, next] of Object.entries({ "its own process": "", "a shared process": 'test("b", () => {});' })) {
  test(`in ${place}, an unhandled rejection after an await fails the run, with its stack`, async () => {
    const rejects =
      'await new Promise(setImmediate); Promise.reject(new Error("broken")); await new Promise(setImmediate);';
    const { passed, report } = await reportOf(`test("a", async () => { ${rejects} });`, { next });
    assert.equal(passed, false);
    assert.match(report, /Error: broken\n +at .*sample\.test\.mjs:2/);
  });

  test(`in ${place}, the promises of a test are not tracked`, async () => {
    const checks = "context.assert.deepEqual(Object.getOwnPropertySymbols(Promise.resolve()), []);";
    const text = `test("a", async (context) => { await new Promise(setImmediate); ${checks} });`;
    const { passed, report } = await reportOf(text, { next });
    assert.equal(passed, true, report);
  });
}

test("a shared process that exits early with code 0 fails the run", async () => {
  const { passed, report } = await reportOf("process.exit(0);", { next: 'test("b", () => {});' });
  assert.equal(passed, false);
  assert.match(report, /not completed: sample\.test\.mjs next\.test\.mjs/);
});

const earlyExits = {
  "while it loads": 'process.exit(0); test("a", () => {});',
  "in a test": 'test("a", () => {}); test("b", () => new Promise(() => setImmediate(process.exit, 0)));',
};

for (const [when, text] of Object.entries(earlyExits)) {
  test(`a file that exits with code 0 ${when} fails the run`, async () => {
    const { passed, report } = await reportOf(text);
    assert.equal(passed, false);
    assert.match(report, /exited before its tests had finished/);
  });
}
