import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { run, SkipTest } from "../kit/mod.ts";
import { onBothBrokers } from "./brokers.ts";
import { programFile } from "./install.ts";

const messages = 500;
const name = "a device on Mbed TLS may take 12 s for its handshake, gets small records, and resumes by session ID";

onBothBrokers(name, async ({ device, folder, ports, caFile, username, password }) => {
  if (!existsSync("/usr/include/mbedtls"))
    throw new SkipTest("Mbed TLS is not installed (Debian package libmbedtls-dev)");
  const program = join(folder, "small-device");
  execFileSync("cc", [programFile("small-device.c"), "-o", program, "-lmbedtls", "-lmbedx509", "-lmbedcrypto"]);
  for (let index = 0; index < messages; index++)
    device.client.publish(`in/${index}`, "x".repeat(100), { retain: true });
  await device.client.subscribeAsync("out");
  const { exitCode, errors } = await run(program, [`${ports.mqtts}`, caFile, username, password, `${messages}`, "12"])
    .finished;
  assert.equal(exitCode, 0, errors);
  const reports = (await device.receive(2)).map(({ text }) => JSON.parse(text) as { resumed: boolean; record: number });
  assert.deepEqual(
    reports.map(({ resumed }) => resumed),
    [false, true],
  );
  for (const { record } of reports) assert.ok(record <= 512, `a record of ${record} bytes`);
});
