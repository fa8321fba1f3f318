import assert from "node:assert/strict";
import { it } from "node:test";
import { startTestApi } from "../../../test/kit/api-under-test.ts";

it("has the same items on a long page as on short ones", async () => {
  await using api = await startTestApi();
  const topics = Array.from({ length: 260 }, (_, index) => `t/${index}/"[]"`);
  for (const topic of topics) void api.admin.broker.publish({ topic, payload: "x", retain: true });
  const short: unknown[] = [];
  let after: string | null = "";
  while (after !== null) {
    const page = await api.json(`/retained?filter=%23&limit=50${after && `&after=${encodeURIComponent(after)}`}`);
    short.push(...(page["items"] as unknown[]));
    after = page["next"] as string | null;
  }
  assert.equal(short.length, topics.length);
  assert.deepEqual(await api.json("/retained?filter=%23&limit=1000"), { items: short, next: null, incomplete: false });
  const { items, next } = await api.json("/retained?filter=%23&limit=201");
  assert.deepEqual(items, short.slice(0, 201));
  assert.equal(typeof next, "string");
});
