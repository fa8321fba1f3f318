// The whole product in one test: the `akasa` command with default settings, real clients, and a crash.
import assert from "node:assert/strict";
import { it } from "node:test";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { UserFolder } from "../kit/user-folder.ts";

it("acknowledged messages survive kill -9, and the broker then delivers new messages", async () => {
  using folder = new UserFolder();
  const session = { clientId: "collector", clean: false };
  await using first = await folder.start();
  await using leaving = await MqttJs.connected(first, 4, session);
  await leaving.client.subscribeAsync("meters/#", { qos: 2 });
  await leaving.client.endAsync();
  await using meter = await MqttJs.connected(first, 5);
  // The kill may reset the connection.
  meter.client.on("error", () => {});
  await meter.client.publishAsync("meters/1", "queued", { qos: 1 });
  await meter.client.publishAsync("meters/1", "retained", { qos: 2, retain: true });
  await first.program.stop("SIGKILL");

  await using second = await folder.start();
  await using collector = await MqttJs.connected(second, 4, session);
  assert.deepEqual(
    (await collector.receive(2)).map(({ text }) => text),
    ["queued", "retained"],
  );
  await using display = await MqttJs.connected(second, 5);
  await display.client.subscribeAsync("meters/1");
  assert.equal((await display.next()).text, "retained");
  await display.client.publishAsync("meters/2", "live", { qos: 1 });
  assert.equal((await collector.next()).text, "live");
});
