import assert from "node:assert/strict";
import { CanaryBroker, keyOf } from "../access/canary-broker.ts";
import { expectNoSecret } from "../access/expect-no-secret.ts";
import { passwordLine } from "../access/password-file.ts";
import { scenario } from "../kit/scenario.ts";

const [right, wrong] = ["r1ght-password", "wr0ng-password"];

scenario("logins, logouts and backups are logged with the user and the address", async () => {
  // Other tests store nothing; a backup needs a store.
  delete process.env["AKASA_DURABILITY"];
  const files = { people: `${passwordLine("ann:admin", right, "sha256")}\n` };
  await using broker = await CanaryBroker.start({ files, http: { users_file: "$DIR/people" } });
  await broker.request(null, "/api/v1/session", { userName: "ann", password: wrong });
  await broker.request(null, "/api/v1/session", { userName: right, password: "ann" });
  await broker.request(null, "/api/v1/session", { key: wrong });
  await broker.request(null, "/api/v1/session", { key: keyOf("viewer") });
  const login = await broker.request(null, "/api/v1/session", { userName: "ann", password: right });
  const headers = { cookie: login.headers.getSetCookie()[0]?.split(";")[0] ?? "", "sec-fetch-site": "same-origin" };
  await (await broker.request(null, "/api/v1/backup", undefined, { headers })).text();
  await broker.request(null, "/api/v1/session", undefined, { method: "DELETE", headers });
  const log = await broker.everythingVisible();
  for (const line of [
    /API login failed user=ann address=127.0.0.1 method=password/,
    /API login failed address=127.0.0.1 method=key/,
    /API login succeeded user=viewer role=viewer address=127.0.0.1 method=key/,
    /API login succeeded user=ann role=admin address=127.0.0.1 method=password/,
    /backup started user=ann address=127.0.0.1/,
    /backup ended user=ann address=127.0.0.1 complete=true/,
    /API logout user=ann role=admin address=127.0.0.1/,
    /API request denied user=viewer role=viewer address=127.0.0.1/,
  ]) {
    assert.match(log, line);
  }
  expectNoSecret(log, [right, wrong, keyOf("viewer")]);
});

scenario("invalid API keys are logged without the key, and cannot flood the log", async () => {
  await using broker = await CanaryBroker.start({});
  for (let attempt = 0; attempt < 50; attempt++) {
    const authorization = attempt % 2 === 0 ? `Bearer ${wrong}` : `Basic ${btoa(`${wrong}:`)}`;
    const path = attempt % 3 === 0 ? "/api/v5/clients" : `/api/v1/node?key=${wrong}`;
    await (await broker.request(null, path, undefined, { headers: { authorization } })).text();
  }
  const log = await broker.everythingVisible();
  assert.equal(log.match(/WARN +API key rejected address=127.0.0.1/g)?.length, 10);
  assert.match(log, /lines omitted by the rate limit event="API key rejected" count=40/);
  expectNoSecret(log, [wrong]);
});

scenario("password tests through /explain are logged, and throttled even if they run concurrently", async () => {
  const files = { passwords: `${passwordLine("bob", right, "sha256")}\n` };
  const config = { auth: { enable: true, password_file: "$DIR/passwords" } };
  await using broker = await CanaryBroker.start({ files, config });
  const statusOf = async (password: string): Promise<number> => {
    const question = { action: "connect", clientId: "c", userName: "bob", password };
    return (await broker.request("operator", "/api/v1/explain", question)).status;
  };
  assert.equal(await statusOf(right), 200);
  const statuses = await Promise.all(Array.from({ length: 15 }, () => statusOf(wrong)));
  assert.equal(statuses.filter((status) => status === 200).length, 10);
  assert.equal(await statusOf(right), 429);
  const log = await broker.everythingVisible();
  assert.match(log, /password tested over HTTP user=operator address=127.0.0.1 clientId=c userName=bob allowed=true/);
  assert.equal(log.match(/WARN +MQTT password tested over HTTP .*allowed=false/g)?.length, 10);
  assert.match(log, /password test throttled user=operator/);
  expectNoSecret(log, [right, wrong]);
});
