// Unusual logins and responses in the formats of other brokers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Reply, startHttpServer } from "../../../../test/kit/http-server.ts";
import { ManualClock, silentLogger as logger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { AuthenticationCounters } from "../authentication-counters.ts";
import type { AuthenticationRequest } from "../authenticator.ts";
import { CallOutAuthenticator } from "./authenticator.ts";

const user = ["$", "{username}"].join("");
const request: AuthenticationRequest = {
  clientId: "c",
  userName: "ann",
  password: Buffer.from("secret"),
  peer: { address: "127.0.0.1", port: 1, proxy: null, tls: null, certificate: null, identity: null },
  listener: "mqtt",
};

const approval = (fields: object = {}): Reply => ({ body: JSON.stringify({ result: "allow", ...fields }) });

function open(url: string, keys: object = {}): CallOutAuthenticator {
  const config = createConfig({ auth: { enable: true }, authenticators: [{ http: { url, format: "emqx", ...keys } }] });
  const limits = { concurrentMax: 4, waitingMax: 4 };
  const services = { clock: new ManualClock(), logger, limits, counters: new AuthenticationCounters(), bearer: null };
  return new CallOutAuthenticator(config.authenticators[0]?.http ?? assert.fail(), services);
}

async function verdictOn(reply: Reply, keys: object = {}, login: Partial<AuthenticationRequest> = {}): Promise<string> {
  await using server = await startHttpServer(() => reply);
  return (await open(server.url, keys).authenticate({ ...request, ...login })).kind;
}

test("a binary password is not checked as text", async () => {
  assert.equal(await verdictOn(approval(), {}, { password: Buffer.of(0xff) }), "unknown");
});

test("a user name that is invalid in a header does not count as an outage", async () => {
  const keys = { headers: { "x-user": user }, on_failure: "allow" };
  assert.equal(await verdictOn(approval({ result: "deny" }), keys, { userName: "a\nb" }), "unknown");
});

test("a user name cannot choose the route", async () => {
  await using server = await startHttpServer(() => approval());
  await open(`${server.url}users/${user}/login`).authenticate({ ...request, userName: ".." });
  assert.equal(server.requests[0]?.path, "/users/%252E%252E/login");
});

for (const [mistake, reply] of Object.entries({
  "status 202": { status: 202, body: '{"result":"allow"}' },
  "a list in place of an object": { body: "[]" },
  "an unknown result": approval({ result: "denied" }),
  "an invalid acl": approval({ acl: "all" }),
})) {
  test(`a response with ${mistake} refuses the client`, async () => {
    assert.equal(await verdictOn(reply), "refused");
  });
}

test("with tenant_field, a client needs a valid tenant", async () => {
  const keys = { tenant_field: "tenant" };
  assert.equal(await verdictOn(approval({ tenant: "acme" }), keys), "accepted");
  for (const tenant of [undefined, "a/b"]) assert.equal(await verdictOn(approval({ tenant }), keys), "refused");
});

test("a user can log in as soon as the service stops denying it", async () => {
  const results = ["deny", "allow"];
  await using server = await startHttpServer(() => approval({ result: results.shift() }));
  const authenticator = open(server.url, { cache_seconds: 60 });
  assert.equal((await authenticator.authenticate(request)).kind, "refused");
  assert.equal((await authenticator.authenticate(request)).kind, "accepted");
});

test("go_auth refuses the client if the response is not the expected JSON", async () => {
  assert.equal(await verdictOn({ body: "<html>" }, { format: "go_auth", response_mode: "json" }), "refused");
});

test("go_auth assumes no rights for a client without a user name", async () => {
  await using server = await startHttpServer(() => approval());
  const verdict = await open(server.url, { format: "go_auth" }).assume({ ...request, userName: null });
  assert.equal(verdict.kind, "unknown");
});

test("go_auth leaves the rights of an ordinary user to the access file if it checks only superusers", async () => {
  await using server = await startHttpServer(({ path }) => ({ status: path === "/" ? 200 : 403, body: "" }));
  const authenticator = open(server.url, { format: "go_auth", superuser_url: `${server.url}superuser` });
  const verdict = await authenticator.authenticate(request);
  assert.ok(verdict.kind === "accepted");
  assert.equal(verdict.externalAccess, undefined);
});
