import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, connectAsync, type IClientOptions, type MqttClient } from "mqtt";
import { RawClient } from "../../kit/mod.ts";
import { mosquittoSub, paho } from "../../kit/real-clients.ts";
import { durableBrokers, numbers, publishAll } from "../../kit/streams-under-test.ts";
import { scenario } from "../kit/scenario.ts";

const settings = { streams: { telemetry: { filter: "plant/#" } }, queues: { jobs: { filter: "jobs/#" } } };

/** The first example of a language after some text, in a page below docs. */
function example(page: string, language: string, after: string): string {
  const guide = readFileSync(join(import.meta.dirname, "../../../docs", page), "utf8");
  return guide.slice(guide.indexOf(after)).split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
}

scenario("mosquitto_sub prints the history of a stream after a restart", async () => {
  const start = durableBrokers(settings);
  {
    await using broker = await start();
    await publishAll(
      await RawClient.connected(broker, 5),
      numbers(0, 3).map((text) => [`plant/${text}`, text]),
    );
  }
  await using broker = await start();
  const argv = ["-h", broker.host, "-p", String(broker.port), "-v", "-C", "3", "-t", "$stream/telemetry@earliest"];
  assert.equal((await mosquittoSub(argv).finished).output, "plant/0 0\nplant/1 1\nplant/2 2\n");
});

scenario("the guide's MQTT.js chart gets history and then live values", async () => {
  await using broker = await durableBrokers(settings)();
  const publisher = await RawClient.connected(broker, 5);
  await publishAll(publisher, [
    ["plant/7/temperature", "20"],
    ["plant/8/temperature", "99"],
  ]);
  const client = await connectAsync(`mqtt://${broker.host}:${broker.port}`, { protocolVersion: 5 });
  const { promise, resolve } = Promise.withResolvers<{ time: number; value: number }[]>();
  const drawChart = (points: { time: number; value: number }[]): void => {
    if (points.length === 2) resolve(points);
  };
  const code = `export default (mqtt, drawChart) => { ${example("guide/streams.md", "js", "last 24 hours")} }`;
  (await import(`data:text/javascript,${encodeURIComponent(code)}`)).default({ connect: () => client }, drawChart);
  client.emit("connect", { cmd: "connack", sessionPresent: false });
  await publishAll(publisher, [["plant/7/temperature", "21"]]);
  const points = await promise;
  await client.endAsync();
  assert.deepEqual(
    points.map(({ time, value }) => [Math.abs(time - Date.now()) < 60_000, value]),
    [
      [true, 20],
      [true, 21],
    ],
  );
});

scenario("the guide's Paho worker takes the jobs that were waiting", async () => {
  await using broker = await durableBrokers(settings)();
  await publishAll(
    await RawClient.connected(broker, 5),
    numbers(0, 5).map((text) => ["jobs/print", text]),
  );
  await using worker = await paho(
    example("reference/topics/queue-workers.md", "python", "## Paho").replace(
      '"localhost", 1883',
      `"${broker.host}", ${broker.port}`,
    ),
  );
  for (const text of numbers(0, 5)) await worker.line(new RegExp(`^jobs/print ${text}$`));
});

scenario("the documented Paho worker finishes a job that outlasts its Keep Alive and its timeout", async () => {
  const jobs = { filter: "jobs/#", ack_timeout_seconds: 4, order_by: "topic" };
  await using broker = await durableBrokers({ queues: { jobs } })();
  await publishAll(await RawClient.connected(broker, 5), [
    ["jobs/a", "5"],
    ["jobs/a", "0"],
  ]);
  const program = example("reference/topics/queue-workers.md", "python", "## Paho")
    .replace('"localhost", 1883, keepalive=3600', `"${broker.host}", ${broker.port}, keepalive=3`)
    .replace("  # Do the work here.", "; time.sleep(int(message.payload))");
  await using worker = await paho(`import time\n${program}`);
  await worker.line(/^jobs\/a 0$/);
});

scenario("the documented MQTT.js worker repeats a job whose asynchronous handler fails", async () => {
  await using broker = await durableBrokers(settings)();
  await publishAll(await RawClient.connected(broker, 5), [["jobs/print", "job"]]);
  const { promise, resolve } = Promise.withResolvers<string>();
  let calls = 0;
  const work = async (_: string, payload: Buffer): Promise<void> => {
    if ((await Promise.resolve(++calls)) === 1) throw new Error("the database is down");
    resolve(payload.toString());
  };
  const mqtt = {
    connect: (_: string, options: IClientOptions) => connect(`mqtt://${broker.host}:${broker.port}`, options),
  };
  const body = example("reference/topics/queue-workers.md", "js", "## MQTT.js");
  const code = `export default (mqtt, work) => { ${body}; return client; }`;
  const client: MqttClient = (await import(`data:text/javascript,${encodeURIComponent(code)}`)).default(mqtt, work);
  assert.equal(await promise.finally(() => void client.end(true)), "job");
});
