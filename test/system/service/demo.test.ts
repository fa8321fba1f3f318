import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type Demo, scene } from "../../../demo/mod.ts";
import { startTestDemo } from "../../kit/demo-under-test.ts";

describe("the demo's scene", () => {
  let demo: Demo;
  before(async () => void (demo = await startTestDemo()));
  after(() => demo[Symbol.asyncDispose]());

  async function get<Result>(path: string): Promise<Result> {
    const response = await fetch(`${demo.url}/api/v1/${path}`, {
      headers: { authorization: `Bearer ${demo.keys.admin}` },
    });
    assert.equal(response.status, 200);
    return (await response.json()) as Result;
  }

  it("has the retained messages that it names", async () => {
    const count = async (filter: string): Promise<number> =>
      (await get<{ items: unknown[] }>(`retained?limit=1000&filter=${encodeURIComponent(filter)}`)).items.length;
    assert.equal(await count("devices/+/status"), scene.devices.children);
    assert.equal(await count(scene.obsolete.filter), scene.obsolete.messages);
    assert.equal(await count(scene.image.topic), 1);
  });

  it("has an offline session with the longest queue, and a connected client with a backlog", async () => {
    const { items } = await demo.broker.call("clients", { limit: 1000 });
    const [first, second] = items.toSorted((one, other) => other.queuedMessages - one.queuedMessages);
    assert.deepEqual([first?.clientId, first?.queuedMessages], Object.values(scene.longestQueue));
    assert.equal(second?.clientId, scene.slowConsumer.clientId);
  });

  it("has a stream with a lagging reader, and a queue with dead letters", async () => {
    const { items } = await get<{ items: { clientId: string }[] }>(`streams/${scene.stream.name}/readers`);
    assert.ok(items.some(({ clientId }) => clientId === scene.stream.laggingReaderId));
    const { deadLetters, workers } = await get<Record<string, number>>(`queues/${scene.queue.name}`);
    assert.deepEqual([deadLetters, workers], [scene.queue.deadLetters, scene.queue.workerIds.length]);
  });

  it("has a client that publishes more than any other", async () => {
    // A sample in which the process was paused has few messages or none, so the messages decide when to stop.
    const counts = new Map<string, number>();
    while (Math.max(...counts.values()) < 25) {
      const { clients } = await get<{ clients: { name: string; count: number }[] }>("top?seconds=1");
      for (const { name, count } of clients) counts.set(name, (counts.get(name) ?? 0) + count);
    }
    assert.equal([...counts].toSorted(([, one], [, other]) => other - one)[0]?.[0], scene.flood.clientId);
  });
});

it("npm run demo prints a login link, ignores the user's settings, and deletes its files on Ctrl-C", async () => {
  const env = { ...process.env, AKASA_LISTENERS_MQTT_ADDR: "not an address" };
  const child = spawn(
    process.execPath,
    [join(import.meta.dirname, "../../../demo/main.ts"), "--small", "--free-ports"],
    {
      env,
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  const exit = once(child, "exit");
  let output = "";
  try {
    for await (const text of child.stdout.setEncoding("utf8").iterator({ destroyOnReturn: false })) {
      output += String(text);
      if (output.includes("Ctrl-C")) break;
    }
    assert.match(output, /http:\/\/127\.0\.0\.1:\d+\/#token=\S+/);
  } finally {
    child.kill("SIGINT");
  }
  assert.deepEqual(await exit, [0, null]);
  assert.equal(existsSync(/^Files +(.+)$/m.exec(output)?.[1] ?? assert.fail(output)), false);
});
