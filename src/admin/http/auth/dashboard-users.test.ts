import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type TestAdmin, startTestAdmin } from "../../../../test/kit/admin-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { hashPassword, insertUser } from "../../../security/authentication/mod.ts";
import { type LogFields, ManualClock, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { DashboardUsers } from "./dashboard-users.ts";
import { Problem } from "../problem.ts";

const hashing = { kind: "scrypt", cost: 1024, blockSize: 8, parallelization: 1 } as const;

function setPassword(path: string, userName: string, password: string): void {
  insertUser(path, { userName, entry: hashPassword(Buffer.from(password), hashing), mode: "create" });
}

async function startWithPeople(http: object = {}): Promise<TestAdmin & { file: string }> {
  const file = join(temporaryFolder("people"), "people");
  writeFileSync(file, "");
  setPassword(file, "ann:operator", "secret");
  return Object.assign(await startTestAdmin({ listeners: { http: { users_file: file, ...http } } }), { file });
}

async function logIn(
  { url }: TestAdmin,
  userName: string,
  password: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  return fetch(`${url}/api/v1/session`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify({ userName, password }),
  });
}

/** Sends as many wrong passwords as are let through within a minute. */
async function guess(admin: TestAdmin, headers: Readonly<Record<string, string>> = {}): Promise<void> {
  for (let count = 0; count < 10; count++) {
    assert.equal((await logIn(admin, `guess-${count}`, "guess", headers)).status, 401);
  }
  assert.equal((await logIn(admin, "ann", "guess", headers)).status, 429);
}

describe("dashboard users with a password", () => {
  it("have the role that follows their name in the file, until their password changes", async () => {
    await using admin = await startWithPeople();
    const answer = await logIn(admin, "ann", "secret");
    assert.deepEqual(await answer.json(), { name: "ann", role: "operator" });
    const cookie = answer.headers.get("set-cookie")?.split(";")[0] ?? assert.fail("no cookie");
    const status = async (): Promise<number> =>
      (await fetch(`${admin.url}/api/v1/clients`, { headers: { cookie } })).status;
    assert.equal(await status(), 200);
    setPassword(admin.file, "ann:operator", "another");
    while ((await status()) !== 401);
  });

  it("get the same response for a wrong name and a wrong password, and are throttled after ten", async () => {
    await using admin = await startWithPeople();
    const problems: unknown[] = [];
    for (const name of ["ann", "bob", "ann:operator"]) problems.push(await (await logIn(admin, name, "guess")).json());
    assert.equal(new Set(problems.map((problem) => JSON.stringify(problem))).size, 1);
    const names = Array.from({ length: 7 }, (_, index) => `guess-${index}`);
    for (const name of names) assert.equal((await logIn(admin, name, "guess")).status, 401);
    const refused = await logIn(admin, "ann", "secret");
    assert.equal(refused.status, 429);
    assert.ok(Number(refused.headers.get("retry-after")) > 0);
  });

  it("are guarded by the same limit if many passwords are tried at the same time", async () => {
    await using admin = await startWithPeople();
    const guesses = Array.from({ length: 12 }, (_, index) => logIn(admin, `guess-${index}`, "guess"));
    const statuses = (await Promise.all(guesses)).map(({ status }) => status);
    const count = (wanted: number): number => statuses.filter((status) => status === wanted).length;
    assert.deepEqual([count(401), count(429)], [10, 2]);
  });

  it("log in while a program at their address sends wrong keys", async () => {
    await using admin = await startWithPeople();
    const headers = { authorization: "Bearer old" };
    const status = async (): Promise<number> => (await fetch(`${admin.url}/api/v1/node`, { headers })).status;
    while ((await status()) === 401);
    assert.equal(await status(), 429);
    assert.equal((await logIn(admin, "ann", "secret")).status, 200);
  });

  it("can log in from a known browser during an attack from their address, until their password changes", async () => {
    await using admin = await startWithPeople();
    const cookies = (await logIn(admin, "ann", "secret")).headers.getSetCookie();
    const cookie = cookies.map((each) => each.split(";")[0]).join("; ");
    await guess(admin);
    assert.equal((await logIn(admin, "ann", "secret")).status, 429);
    assert.equal((await logIn(admin, "ann", "secret", { cookie })).status, 200);
    // It is no way to guess the passwords of others.
    assert.equal((await logIn(admin, "bob", "guess", { cookie })).status, 429);
    setPassword(admin.file, "ann:operator", "another");
    while ((await logIn(admin, "ann", "another", { cookie })).status !== 429);
  });

  it("are distinguished behind a trusted proxy, and never by the headers of other peers", async () => {
    await using admin = await startWithPeople({ trusted_proxies: ["127.0.0.1"] });
    await guess(admin, { "x-forwarded-for": "203.0.113.9, 192.0.2.7" });
    assert.equal((await logIn(admin, "ann", "secret", { "x-forwarded-for": "192.0.2.8" })).status, 200);
    await using direct = await startWithPeople();
    await guess(direct);
    assert.equal((await logIn(direct, "ann", "secret", { "x-forwarded-for": "192.0.2.8" })).status, 429);
  });

  it("are named in the log if they have no role, at the start and when the file has changed", async () => {
    const file = join(temporaryFolder("people"), "people");
    setPassword(file, "ann", "secret");
    setPassword(file, "bob:operator", "secret");
    const told: unknown[] = [];
    const warn = (message: string, fields?: LogFields): void => {
      if (message.includes("role")) told.push(fields?.["users"]);
    };
    const clock = new ManualClock();
    const users = await DashboardUsers.open(file, { clock, logger: { ...silentLogger, warn } });
    assert.deepEqual(told, ["ann"]);
    setPassword(file, "operator", "secret");
    clock.advance(1000);
    while (told.length === 1) await turn();
    users.close();
    assert.deepEqual(told, ["ann", "ann, operator"]);
  });

  it("are asked to retry, instead of getting a wrong-password error, if the check queue is full", async () => {
    const file = join(temporaryFolder("people"), "people");
    setPassword(file, "ann:operator", "secret");
    const users = await DashboardUsers.open(file, { clock: systemClock, logger: silentLogger });
    const origin = { address: "127.0.0.1", browser: null };
    // One is looked at, and sixteen wait.
    const names = Array.from({ length: 17 }, (_, index) => `guess-${index}`);
    const guesses = names.map((name) => users.logIn(name, "guess", origin));
    await turn();
    const isBusy = (error: unknown): boolean => error instanceof Problem && error.kind === "busy";
    await assert.rejects(users.logIn("ann", "secret", origin), isBusy);
    await assert.rejects(users.logIn("bob", "guess", origin), isBusy);
    assert.deepEqual(new Set(await Promise.all(guesses)), new Set([null]));
    users.close();
  });
});
