import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { fastify } from "fastify";
import { Downloads } from "./downloads.ts";

test("a download is aborted when its key is revoked", async () => {
  const revoked = Promise.withResolvers<void>();
  let isAuthorized = true;
  async function* chunks(): AsyncGenerator<string> {
    yield "first";
    await revoked.promise;
    yield "second";
  }
  await using app = fastify();
  app.decorateRequest("isStillAuthorized", () => isAuthorized);
  const downloads = new Downloads(app);
  app.get("/", async (_, reply) => reply.send(downloads.begin(reply, chunks())));
  const response = await fetch(await app.listen({ host: "127.0.0.1", port: 0 }));
  const reader = response.body?.getReader() ?? assert.fail("no body");
  assert.equal(new TextDecoder().decode((await reader.read()).value), "first");
  isAuthorized = false;
  revoked.resolve();
  await assert.rejects(reader.read());
});

test("a download that would begin after the stop has begun is refused", async () => {
  const [requested, closing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const app = fastify();
  app.decorateRequest("isStillAuthorized", () => true);
  const downloads = new Downloads(app);
  app.addHook("preClose", async () => closing.resolve());
  app.setErrorHandler(async (error, _, reply) => reply.code(503).header("connection", "close").send(String(error)));
  app.get("/", async (_, reply) => {
    requested.resolve();
    await closing.promise;
    return reply.send(downloads.begin(reply, Readable.from(["text"])));
  });
  const text = fetch(await app.listen({ host: "127.0.0.1", port: 0 })).then((response) => response.text());
  await requested.promise;
  await app.close();
  assert.match(await text, /the broker is stopping/);
});
