import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { run, test } from "node:test";
import { reportTests } from "./test-report.ts";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";

/** Runs a test file with this text, and returns its report. */
async function reportOf(text: string, { checksSkips = false } = {}): Promise<{ passed: boolean; report: string }> {
  const folder = temporaryFolder("report");
  const file = join(folder, "sample.test.ts");
  await writeFile(file, `import test from "node:test";\n${text}\n`);
  let report = "";
  process.env["TEST_CHECK_SKIPS"] = checksSkips ? "1" : "0";
  // A test file that node:test started refuses to start others; for the moment it forgets that it was.
  const context = process.env["NODE_TEST_CONTEXT"];
  delete process.env["NODE_TEST_CONTEXT"];
  try {
    const passed = await reportTests(run({ files: [file], cwd: folder }), folder, (part) => (report += part));
    return { passed, report };
  } finally {
    if (context !== undefined) process.env["NODE_TEST_CONTEXT"] = context;
    await rm(folder, { recursive: true });
  }
}

test("a run in which all passed ends with node's own summary lines", async () => {
  const { passed, report } = await reportOf('test("a", () => {}); test("b", () => {});');
  assert.equal(passed, true);
  assert.match(report, /^✔ sample\.test\.ts \(2, \d+ ms\)$/m);
  assert.match(report, /^ℹ tests 2\n(?:ℹ .*\n)*ℹ pass 2\nℹ fail 0$/m);
});

test("a failure is reported with its file, name and reason, and fails the run", async () => {
  const { passed, report } = await reportOf('test("breaks", () => { throw new Error("because of this"); });');
  assert.equal(passed, false);
  assert.match(report, /^✖ sample\.test\.ts:2 breaks\n {4}Error: because of this$/m);
  assert.match(report, /^ℹ fail 1$/m);
});

test("a file that cannot be loaded fails the run", async () => {
  const { passed, report } = await reportOf('import "./missing.ts";');
  assert.equal(passed, false);
  assert.match(report, /missing\.ts/);
});

test("the end of the report has the reason of a failure again", async () => {
  const { report } = await reportOf('test("breaks", () => { throw new Error("because of this"); });');
  assert.match(report, /^failed:\n✖ sample\.test\.ts:2 breaks\n {4}Error: because of this$/m);
});

test("a file whose process is ended names the test that it was in", async () => {
  // What the process has told is on its way before it ends.
  const stuck = 'setImmediate(() => process.stdout.write("", () => process.kill(process.pid, "SIGKILL")))';
  const { report } = await reportOf(`test("a", () => {}); test("stuck", () => new Promise(() => ${stuck}));`);
  assert.match(report, /^failed:\n✖ sample\.test\.ts has ended in: stuck$/m);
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
    assert.match(report, /^✖ sample\.test\.ts a was skipped for a reason that is not in /m);
  });
}

test("in CI, an expected skip and a disabled skip option pass", async () => {
  const text = 'test("a", { skip: "zsh is not installed" }, () => {}); test("b", { skip: false }, () => {});';
  const { passed, report } = await reportOf(text, { checksSkips: true });
  assert.equal(passed, true);
  assert.match(report, /^﹣ skipped 1: zsh is not installed$/m);
});
