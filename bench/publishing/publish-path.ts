import { execFileSync } from "node:child_process";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { checkoutFile } from "../../scripts/compatibility/source-layout.ts";
import { median } from "../harness/median.ts";
import { nodeOptions } from "../peers.ts";

const usage = `node bench/publishing/publish-path.ts [options]

  Measures the nanoseconds from reading a PUBLISH to having the outgoing packet ready, without sockets. Shows the
  effect of a change to within a few percent, in a minute. Compare the minimum first, because noise only adds time.

  --beside FOLDER  another checkout, with its packages installed; runs alternate between the two
  --tenants        compare clients without a tenant with clients in a tenant; fails above a ratio of 1.15
  --repeat N       runs of each (default 8)
`;

/** The most that a message may cost in a tenant, relative to a message without a tenant. */
const tenantRatioMax = 1.15;

/** One run of a checkout. */
function run(folder: string, flags: readonly string[]): Readonly<Record<string, number>> {
  const script = checkoutFile(folder, "test/fixtures/shard/publish-time.ts", "src/shard/fuzz/publish-time.ts");
  // Otherwise the first rounds would depend on when the compiler thread is scheduled.
  const options = [...nodeOptions, "--no-concurrent-recompilation"];
  const output = execFileSync(process.execPath, [...options, script, ...flags], { cwd: folder, encoding: "utf8" });
  return JSON.parse(output) as Readonly<Record<string, number>>;
}

const { values } = parseArgs({
  options: {
    beside: { type: "string" },
    repeat: { type: "string", default: "8" },
    tenants: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const own = join(import.meta.dirname, "../..");
  const folders = values.tenants ? [own, own] : [own, ...(values.beside === undefined ? [] : [resolve(values.beside)])];
  const runs = folders.map(() => [] as Readonly<Record<string, number>>[]);
  for (let count = 0; count < Number(values.repeat); count++) {
    for (const [index, folder] of folders.entries())
      runs[index]?.push(run(folder, values.tenants && index === 1 ? ["--tenant"] : []));
  }
  process.stdout.write(`${"ns per message".padEnd(16)}${folders.map(() => "  least  median").join("")}\n`);
  for (const name of Object.keys(runs[0]?.[0] ?? {})) {
    const columns = runs.map((all) => {
      const found = all.map((one) => one[name] ?? Number.NaN);
      return `${Math.min(...found)
        .toFixed(0)
        .padStart(7)}${median(found).toFixed(0).padStart(8)}`;
    });
    const [first = 0, second = 0] = runs.map((all) => Math.min(...all.map((one) => one[name] ?? Number.NaN)));
    const ratio = values.tenants ? `   tenant / none: ${(second / first).toFixed(2)}` : "";
    if (values.tenants && second / first > tenantRatioMax) process.exitCode = 1;
    process.stdout.write(`${name.padEnd(16)}${columns.join("")}${ratio}\n`);
  }
}
