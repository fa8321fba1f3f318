// Callers that all connect before the first of them sends its request.
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { prop, property, RawClient } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

const within = { within: 180_000 };

/** Posts each body on a connection of its own, which the caller keeps open. Returns "status body" for each. */
async function burst(api: TestApi, path: string, bodies: readonly object[], preface = ""): Promise<string[]> {
  const sockets = bodies.map(() => connect(api.admin.admin.port, "127.0.0.1"));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const headers = {
    authorization: `Bearer ${api.keys.operator}`,
    "content-type": "application/json",
    connection: "keep-alive",
  };
  const post = (socket: Socket, index: number): Promise<string> =>
    new Promise((resolve) => {
      socket.write(preface);
      request(`${api.admin.url}/api/v1${path}`, { method: "POST", headers, createConnection: () => socket })
        .on("response", (response) => resolve(text(response).then((body) => `${response.statusCode} ${body}`)))
        .on("error", (error) => resolve(error.message))
        .end(JSON.stringify(bodies[index]));
    });
  return Promise.all(sockets.map(post));
}

for (const [way, http, preface] of [
  ["directly", {}, ""],
  ["behind a proxy", { proxy_mode: "Normal" }, "PROXY TCP4 127.0.0.2 127.0.0.1 1000 8881\r\n"],
] as const) {
  scenario(
    `1,000 device calls that start concurrently ${way} all get their reply`,
    async () => {
      await using api = await startTestApi({ listeners: { http } });
      const device = await RawClient.connected(api.admin, 5);
      await device.subscribe("pump", { qos: 1 });
      const bodies = Array.from({ length: 1000 }, (_, index) => ({
        topic: "pump",
        payload: `${index}`,
        timeoutSeconds: 60,
      }));
      const responses = burst(api, "/requests", bodies, preface);
      // No call gets a reply before all calls are waiting.
      const commands = [];
      while (commands.length < bodies.length) commands.push(await device.receive());
      for (const command of commands) {
        device.publish(String(property(command, prop.responseTopic)), command.payload, {
          properties: [[prop.correlationData, property(command, prop.correlationData) as Buffer]],
        });
      }
      for (const [index, response] of (await responses).entries()) {
        assert.match(response, new RegExp(`^200 .*"replied".*"payload":"${index}"`));
      }
    },
    within,
  );
}

scenario(
  "1,000 publishes that start concurrently over HTTP all succeed",
  async () => {
    await using api = await startTestApi();
    const responses = await burst(
      api,
      "/messages",
      Array.from({ length: 1000 }, () => ({ topic: "t", payload: "m" })),
    );
    assert.deepEqual(
      responses.filter((response) => !response.startsWith("200 ")),
      [],
    );
    assert.equal((await fetch(`${api.admin.url}/health`)).status, 200);
  },
  within,
);
