// Runs the command of the model guide, and kills the broker while a fleet publishes. For a fleet of any size, Keras
// computes the expected scores: TEST_FLEET_DEVICES=10000 TEST_KERAS_PYTHON=venv/bin/python npm test -- THIS_FILE
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connectAsync, type MqttClient } from "mqtt";

import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { freePorts } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { guideBlocks } from "../kit/guide-blocks.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const [example, fixtures] = [
  join(import.meta.dirname, "../../../examples/wear"),
  join(import.meta.dirname, "../../fixtures/models"),
];
const python = process.env["TEST_KERAS_PYTHON"];
const devices = python === undefined ? 20 : Number(process.env["TEST_FLEET_DEVICES"] ?? 20);
const [length, rounds, gatewaysMax] = [20, 25, 500];
const scoresPerDevice = rounds - length + 1;

/** While the windows fill, and while they slide. */
const killedRounds = new Set([9, 21]);

const random = new SeededRandom(1);
const readings = Array.from({ length: devices }, () =>
  Array.from({ length: rounds }, () => [(100 + random.below(200)) / 100, (500 + random.below(200)) / 10] as const),
);

function expectedScores(): readonly number[] {
  const argv = [join(fixtures, "wear-scores.py"), join(example, "wear.keras")];
  const json =
    python === undefined
      ? readFileSync(join(fixtures, "wear-scores.json"))
      : execFileSync(python, argv, { input: JSON.stringify(readings), maxBuffer: Infinity, stdio: "pipe" });
  return JSON.parse(json.toString()) as number[];
}

scenario(
  `the scores of ${devices} devices equal Keras's scores, although the broker is killed twice`,
  async (t) => {
    const expected = expectedScores();
    using folder = new UserFolder();
    await using stack = new AsyncDisposableStack();
    copyFileSync(join(example, "wear.onnx"), join(folder.path, "wear.onnx"));
    const [port = 0] = await freePorts(1);
    const addresses = [`AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:${port}`, "AKASA_LISTENERS_HTTP_ADDR=127.0.0.1:0"];
    let broker = await folder.start([], addresses);
    stack.defer(() => broker[Symbol.asyncDispose]());
    const words = guideBlocks("models.md", "sh")[0]?.match(/"[^"]*"|[^\s\\]+/g) ?? [];
    await folder.akasa(...words.slice(1).map((word) => word.replaceAll('"', "")));
    const connect = async (clientId: string): Promise<MqttClient> => {
      const client = await connectAsync({ host: "127.0.0.1", port, clientId, clean: false });
      stack.defer(() => client.endAsync(true));
      // The client reconnects, and sends its unacknowledged messages again.
      return client.on("error", () => {});
    };
    const scored = new Set<number>();
    let errorMax = 0;
    const subscriber = (await connect("scores")).on("message", (topic, payload) => {
      const { seq, score } = JSON.parse(payload.toString()) as { seq: number; score: number };
      const index = seq < length - 1 ? -1 : Number(topic.split("/")[1]) * scoresPerDevice + seq - length + 1;
      scored.add(index);
      errorMax = Math.max(errorMax, Math.abs(score - (expected[index] ?? Infinity)));
    });
    await subscriber.subscribeAsync("scores/+", { qos: 1 });
    const gateways: MqttClient[] = [];
    while (gateways.length < Math.min(devices, gatewaysMax)) gateways.push(await connect(`gateway-${gateways.length}`));
    for (let seq = 0; seq < rounds; seq++) {
      const acknowledged = readings.map(async (own, device) => {
        const [vibration, celsius] = own[seq] ?? [];
        await gateways[device % gateways.length]?.publishAsync(
          `pumps/${device}`,
          JSON.stringify({ seq, vibration, celsius }),
          { qos: 1 },
        );
      });
      if (killedRounds.has(seq)) {
        await acknowledged[0];
        broker.program.signal("SIGKILL");
        await broker.program.finished;
        broker = await folder.start([], addresses);
      }
      await Promise.all(acknowledged);
      while (scored.size < devices * (seq - length + 2) && !t.signal.aborted) await pollInterval();
    }
    t.diagnostic(`${scored.size} scores; the largest difference is ${errorMax}`);
    assert.equal(scored.size, expected.length);
    assert.ok(errorMax < 1e-5, `a score differs by ${errorMax}`);
  },
  { within: 120_000 + 40 * devices },
);
