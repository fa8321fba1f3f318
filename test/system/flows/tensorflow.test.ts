import assert from "node:assert/strict";
import { test } from "node:test";

import { chance, failingReading, healthyReading } from "../../../examples/tensorflow/readings.ts";
import { startExample } from "../kit/example-program.ts";

test("examples/tensorflow finds the one motor that fails among many that do not", async (t) => {
  const example = { name: "tensorflow", packages: "@tensorflow", size: "100 MB", made: ["model.json"] };
  const client = await startExample(t, example);
  if (client === null) return;
  const alarms: string[] = [];
  client.on("message", (topic) => alarms.push(topic));
  await client.subscribeAsync("alarms/#", { qos: 1 });

  const random = chance(42);
  const publish = (machine: string, reading: object): Promise<unknown> =>
    client.publishAsync(`motors/${machine}/reading`, JSON.stringify(reading), { qos: 1 });
  for (let machine = 0; machine < 300; machine++) await publish(`healthy-${machine}`, healthyReading(random));
  const alarm = new Promise((resolve) => client.once("message", resolve));
  await publish("failing", failingReading(random));
  await alarm;
  await client.endAsync();
  assert.deepEqual(alarms, ["alarms/failing"]);
});
