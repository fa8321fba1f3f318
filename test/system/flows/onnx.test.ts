import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { startExample } from "../kit/example-program.ts";

interface Picture {
  readonly digit: number;
  readonly pixels: readonly number[];
}

const file = join(import.meta.dirname, "../../../examples/onnx/pictures.ndjson");

test("examples/onnx reads the digits on pictures that its model has not seen", async (t) => {
  const client = await startExample(t, { name: "onnx", packages: "onnxruntime-web", size: "150 MB" });
  if (client === null) return;
  const pictures = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Picture);
  const found = new Map<string, number>();
  const { promise: all, resolve } = Promise.withResolvers<void>();
  client.on("message", (topic, payload) => {
    found.set(topic, (JSON.parse(String(payload)) as Picture).digit);
    if (found.size === pictures.length) resolve();
  });
  await client.subscribeAsync("readings/#", { qos: 1 });
  await client.publishAsync("meters/odd/picture", "no picture", { qos: 1 });
  const publish = ({ pixels }: Picture, index: number): Promise<unknown> =>
    client.publishAsync(`meters/${index}/picture`, JSON.stringify({ pixels }), { qos: 1 });
  await Promise.all(pictures.map(publish));
  await all;
  await client.endAsync();
  const right = pictures.filter(({ digit }, index) => found.get(`readings/${index}`) === digit);
  assert.ok(right.length >= pictures.length * 0.9, `${right.length} of ${pictures.length}`);
});
