import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fastify } from "fastify";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { headLine, importLines } from "../../../storage/archive/mod.ts";
import { type LogFields, ManualClock } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { addBackupRoutes } from "./backup-routes.ts";

interface TestBackups extends AsyncDisposable {
  readonly url: string;
  readonly clock: ManualClock;
  /** What the log says of backups that were cut off. */
  readonly problems: readonly string[];
}

async function startBackups(data_dir: string): Promise<TestBackups> {
  const problems: string[] = [];
  const note = (_message: string, fields?: LogFields): void => void problems.push(String(fields?.["problem"]));
  const control = {
    current: createConfig({ data_dir }),
    file: null,
    lineOf: () => null,
    check: () => assert.fail("nobody asks for a check"),
    reload: () => assert.fail("nobody asks for a reload"),
  };
  const app = fastify();
  app.decorateRequest("isStillAuthorized", () => true);
  const clock = new ManualClock();
  addBackupRoutes(app, { control, clock }, { debug: () => {}, info: () => {}, warn: () => {}, error: note });
  const url = `${await app.listen({ host: "127.0.0.1", port: 0 })}/backup`;
  return { url, clock, problems, [Symbol.asyncDispose]: () => app.close() };
}

describe("/backup", () => {
  it("starts immediately, and the log says why it was cut off", async () => {
    const data_dir = temporaryFolder("cut-backup");
    mkdirSync(join(data_dir, "store"));
    writeFileSync(join(data_dir, "FORMAT"), "akasa data folder, format 4\n");
    await using backups = await startBackups(data_dir);
    const answer = await fetch(backups.url);
    assert.equal(answer.status, 200);
    const reader = answer.body?.getReader() ?? assert.fail("no body");
    assert.equal(new TextDecoder().decode((await reader.read()).value), `${headLine}\n`);
    await assert.rejects(async () => {
      while (!(await reader.read()).done);
    });
    assert.match(backups.problems.join("\n"), /^[^\n]*the store is damaged \(checkpoint.sqlite is missing\)[^\n]*$/);
  });

  it("is cleaned up at the next start if the process died during it", async () => {
    const data_dir = temporaryFolder("killed-backup");
    const left = join(data_dir, ".backup-copy-aB3dE6");
    mkdirSync(join(left, "copy/db"), { recursive: true });
    await using _ = await startBackups(data_dir);
    while (existsSync(left)) await turn();
  });

  it("leaves no thread and no files behind a stop, also if its client has gone", async () => {
    const data_dir = join(temporaryFolder("canceled-backup"), "data");
    await importLines(data_dir, largeExport(1));
    const before = readdirSync(data_dir);
    const started = once(process, "worker");
    let isRunning = true;
    {
      await using backups = await startBackups(data_dir);
      const { body } = await fetch(backups.url);
      const [worker] = await started;
      worker.once("exit", () => (isRunning = false));
      await body?.cancel();
    }
    assert.equal(isRunning, false);
    assert.deepEqual(readdirSync(data_dir), before);
  });

  it("is one of four at most, also when all begin while the broker still cleans up", async () => {
    const data_dir = join(temporaryFolder("many-backups"), "data");
    await importLines(data_dir, largeExport());
    const left = join(data_dir, ".backup-copy-aB3dE6");
    mkdirSync(left);
    for (let number = 0; number < 5000; number++) writeFileSync(join(left, `${number}`), "");
    await using backups = await startBackups(data_dir);
    // Nobody reads them, so that none ends before the last one has come.
    const answers = await Promise.all(Array.from({ length: 5 }, () => fetch(backups.url)));
    assert.deepEqual(answers.map(({ status }) => status).toSorted(), [200, 200, 200, 200, 503]);
    for (const { body } of answers) await body?.cancel();
  });

  it("blocks no other backup if its reader stalls, and is then cut off", async () => {
    const data_dir = join(temporaryFolder("stalled-backup"), "data");
    await importLines(data_dir, largeExport());
    await using backups = await startBackups(data_dir);
    const stalled = await fetch(backups.url);
    const whole = await (await fetch(backups.url)).text();
    assert.ok(whole.endsWith('\n{"kind":"end"}\n'));
    while (backups.problems.length === 0) {
      backups.clock.advance(60_000);
      await turn();
    }
    assert.deepEqual(backups.problems, ["the client read less than 256 KiB in 60 s"]);
    await assert.rejects(stalled.text());
  });
});

/** By default, more than the buffers between two sockets hold. */
async function* largeExport(megabytes = 12): AsyncGenerator<string> {
  yield headLine;
  const payload = randomBytes(1024 * 1024).toString("base64");
  for (let number = 0; number < megabytes; number++) {
    const rest = {
      qos: 1,
      retain: true,
      properties: {},
      expirySeconds: null,
      arrived: 1_700_000_000_000,
      publisher: "",
    };
    yield await Promise.resolve(
      JSON.stringify({ kind: "retained", message: { topic: `t/${number}`, payload, ...rest } }),
    );
  }
  yield '{"kind":"end"}';
}
