import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { ManualClock, silentLogger as logger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { AuthenticationCounters } from "../authentication-counters.ts";
import { HttpService } from "./service.ts";

/** @param url replaces the validated URL, as the value of a secret does */
function open(url: string, keys: object = {}): HttpService {
  const http = { url: "https://127.0.0.1/", ...keys };
  const settings = createConfig({ auth: { enable: true }, authenticators: [{ http }] }).authenticators[0]?.http;
  const services = { clock: new ManualClock(), logger, counters: new AuthenticationCounters(), bearer: null };
  return new HttpService({ ...(settings ?? assert.fail()), url }, services);
}

test("TLS settings with an unencrypted URL from a secret are an error", () => {
  assert.throws(() => open("http://127.0.0.1/", { tls: {} }), /expected https URLs/);
});

test("a stopped authenticator sends no request", async () => {
  await using server = await startHttpServer(() => ({ body: "" }));
  const service = open(server.url);
  service.close();
  assert.equal(await service.request({ endpoint: "url", fields: {} }, () => ({ kind: "allow" })), null);
  assert.deepEqual(server.requests, []);
});
