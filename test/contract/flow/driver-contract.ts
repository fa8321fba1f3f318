import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { SkipTest } from "../../../test/kit/skip-test.ts";
import { TestAuthority } from "../../../test/kit/test-certificates.ts";
import type { Settings } from "../../../src/processing/flow/definition/flow-definition.ts";
import { readFlowFolder } from "../../../src/processing/flow/definition/flow-files.ts";
import { type Problem, problemOf } from "../../../src/processing/sink/mod.ts";
import { completeSettings, testConnection } from "../../../src/processing/flow/sinks/mod.ts";
import { batchOf, numbered, openWriter, type SystemKind, type SystemUnderTest } from "./system-under-test.ts";
import { testValues } from "./value-contract.ts";
import { reportedError, testRefusals, testWriting } from "../../../src/processing/flow/suite/delivery-contract.ts";

export { reportedError };

type RunTest = (system: SystemUnderTest, t: TestContext, authority: TestAuthority) => Promise<void>;

/** Declares a test that needs the system. */
export type DeclareTest = (name: string, run: RunTest) => void;

/**
 * The contract tests that every sink must pass.
 * @param silent returns a connection to a local port
 * @param more declares sink-specific tests
 */
export function driverContract(
  kind: SystemKind,
  silent: ((port: number) => SystemUnderTest["connection"]) | null,
  more: (test: DeclareTest) => void = () => {},
): void {
  describe(`a flow to ${kind.title ?? kind.name}`, () => {
    let system: SystemUnderTest | null = null;
    let authority: TestAuthority | null = null;
    let missing = "";
    before(async () => {
      try {
        authority = new TestAuthority();
        system = await kind.start(authority);
      } catch (error) {
        if (!(error instanceof SkipTest)) throw error;
        missing = error.message;
      }
    });
    after(async () => {
      await system?.[Symbol.asyncDispose]();
      authority?.[Symbol.dispose]();
    });
    const test: DeclareTest = (name, run) => {
      it(name, async (t) => {
        if (system === null || authority === null) t.skip(missing);
        else await run(system, t, authority);
      });
    };
    testWriting(kind, test);
    testRefusals(kind, test);
    testLogin(kind, test);
    if (silent !== null) testSilence(kind, test, silent);
    more(test);
    testValues(kind, test);
    testExample(kind, test);
  });
}

const examples = join(import.meta.dirname, "../../../examples/flows");

/** Runs last, because the example's rows have no test number. */
function testExample(kind: SystemKind, test: DeclareTest): void {
  test("accepts the output of its example flows", async (running) => {
    const folder = join(examples, kind.name);
    const { flows, problems } = readFlowFolder(folder);
    assert.deepEqual([...problems], []);
    const table = join(folder, "table.sql");
    if (existsSync(table)) await running.setUp?.(readFileSync(table, "utf8"));
    for (const { source, steps, target } of flows) {
      if (source !== null) continue;
      await using opened = openWriter(kind.name, { connection: running.connection, target }, undefined, steps);
      const { written, dead } = await opened.writer.write(batchOf(['{"celsius":81.5}', '{"celsius":90}'], 951));
      assert.deepEqual([written, dead], [2, []]);
    }
  });
}

function testLogin(kind: SystemKind, test: DeclareTest): void {
  const tryIt = async (given: Settings, target: Settings): Promise<Problem | null> => {
    const { connection } = completeSettings(kind.name, { connection: given, target });
    return testConnection(kind.name, { connection, signal: AbortSignal.timeout(20_000) }).then(() => null, problemOf);
  };

  test("pauses on a wrong password, and resumes once it is fixed", async (running, t) => {
    if (running.secure === undefined) return t.skip("it has no login");
    const { connection, wrongPassword } = running.secure;
    const { target } = running;
    assert.equal(await tryIt(connection, target), null);
    const settings = { connection: wrongPassword, target };
    await using opened = openWriter(kind.name, settings);
    const writing = opened.writer.write(batchOf(numbered(801, 1), 801));
    const error = await reportedError(opened, writing, "paused");
    const problem = await tryIt(wrongPassword, target);
    // A driver that logs in with its first write reports the summary, because the response could quote a payload.
    assert.ok(error === problem?.text || error === problem?.summary, error);
    // These errors have not passed the flow's redaction, so the driver itself must not quote a secret.
    const reported = JSON.stringify([opened.updates, problem]);
    for (const [key, value] of Object.entries(wrongPassword)) {
      if (/password|secret|token/.test(key)) assert.ok(!reported.includes(String(value)), `${key} is in ${reported}`);
    }
    settings.connection = connection;
    opened.writer.tryNow();
    assert.equal((await writing).written, 1);
    assert.equal((await running.read()).at(-1), 801);
  });

  test("checks the certificate against tls.server_name", async ({ secure, target }, t) => {
    const tls = secure?.connection["tls"];
    if (secure === undefined || typeof tls !== "object") return t.skip("it has no TLS");
    const named = (name: string): Settings => ({ ...secure.connection, tls: { ...tls, server_name: name } });
    assert.equal(await tryIt(named("localhost"), target), null);
    assert.match((await tryIt(named("other.test"), target))?.text ?? "", /does not match/);
  });

  test("pauses on an expired certificate, and resumes once it is renewed", async (running, t, authority) => {
    const { secure, target } = running;
    if (secure?.useCertificate === undefined) return t.skip("it has no certificate that can be replaced");
    await secure.useCertificate(authority.expired("expired", "localhost"));
    await using opened = openWriter(kind.name, { connection: secure.connection, target });
    const writing = opened.writer.write(batchOf(numbered(901, 1), 901));
    assert.match(await reportedError(opened, writing, "paused"), /certificate has expired/);
    await secure.useCertificate(authority.server("renewed"));
    opened.writer.tryNow();
    assert.equal((await writing).written, 1);
  });
}

function testSilence(kind: SystemKind, test: DeclareTest, silent: (port: number) => Settings): void {
  test("times out on a server that never responds", async (running) => {
    const server = net.createServer(() => {}).listen(0, "127.0.0.1");
    await once(server, "listening");
    const connection = silent((server.address() as net.AddressInfo).port);
    const opened = openWriter(kind.name, { connection, target: running.target }, 300);
    const writing = opened.writer.write(batchOf(numbered(401, 1), 401));
    writing.catch(() => {});
    assert.equal(await reportedError(opened, writing, "retrying"), "timed out after 0.3 s");
    await opened.writer.close();
    await assert.rejects(writing, { name: "WriterClosed" });
    server.close();
  });
}
