import assert from "node:assert/strict";
import { type ServedRequest, startHttpServer } from "../../kit/http-server.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

scenario("otlp_headers from the environment reach the collector and stay out of the log", async () => {
  const received = Promise.withResolvers<ServedRequest>();
  await using collector = await startHttpServer((request) => {
    received.resolve(request);
    return { status: 401, body: `bad token: ${request.headers.authorization}` };
  });
  process.env["AKASA_OTLP_HEADERS"] = '{ authorization: "Bearer canary-7" }';
  await using akasa = await startAkasaProcess(`otlp_url: ${collector.url}v1/metrics\notlp_interval_seconds: 1\n`);
  assert.equal((await received.promise).headers.authorization, "Bearer canary-7");
  await akasa.line(/cannot export metrics/);
  assert.doesNotMatch(JSON.stringify(await akasa.stop()), /canary-7/);
});
