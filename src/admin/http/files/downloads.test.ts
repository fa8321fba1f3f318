import assert from "node:assert/strict";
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
