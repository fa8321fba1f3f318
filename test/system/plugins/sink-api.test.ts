import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { createBroker } from "../../../src/mod.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

/** A sink that rejects a batch if it has the payload 2. No copy of the package is installed beside it. */
const source = `
import { appendFileSync } from "node:fs";
import { expressionKey, plainValue, RowError, tlsKey } from "akasa/sink";
export const plugin = { name: "picky", sinks: { picky: {
  connectionKeys: { output_file: { type: "string", description: "Output." }, tls: tlsKey },
  targetKeys: { value: { ...expressionKey, description: "Value." } },
  expressions: ({ value }) => ({ value }),
  open: async ({ connection }) => ({
    async write(rows) {
      if (rows.some((row) => row.payload.toString() === "2")) throw new RowError("two");
      appendFileSync(connection.output_file, rows.map((row) => row.topic + "=" + plainValue(row.values.value) + ";").join(""));
    },
    close() {},
  }),
  async test() {},
} } };`;

it("a plugin's sink has the keys, rows and error classes of the bundled sinks", { timeout: 120_000 }, async () => {
  const folder = temporaryFolder("sink");
  const [module, output, flows] = [join(folder, "plugin.mjs"), join(folder, "output"), join(folder, "flows")];
  mkdirSync(join(flows, "connections"), { recursive: true });
  writeFileSync(module, source);
  writeFileSync(output, "");
  writeFileSync(join(flows, "connections/out.yaml"), JSON.stringify({ picky: { output_file: output } }));
  writeFileSync(
    join(flows, "copy.yaml"),
    JSON.stringify({ from: ["t/#"], to: { connection: "out", value: "payload" } }),
  );
  await using broker = createBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0" } },
    plugins: [module],
    flows_dir: flows,
  });
  await broker.start();
  for (const payload of ["1", "2", "3"]) await broker.publish({ topic: `t/${payload}`, payload, qos: 1 });
  const read = (): string => readFileSync(output, "utf8");
  while (!read().includes("t/3")) await pollInterval();
  assert.equal(read(), "t/1=1;t/3=3;");
});
