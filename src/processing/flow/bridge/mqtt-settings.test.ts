import assert from "node:assert/strict";
import { it } from "node:test";
import { completeSettings, connectionProblem } from "../sinks/mod.ts";

const url = "mqtt://127.0.0.1";
const shared = { url, remote_client_id: "plant1" };

for (const [given, key] of [
  [{ ...shared, client_id: "plant1" }, "client_id"],
  [{ ...shared, url: [] }, "url"],
  [{ ...shared, version: 4, session_expiry: 60 }, "session_expiry"],
  [{ ...shared, notification_topic: "state" }, "notifications"],
  [{ ...shared, remote_client_id: "a+b", notifications: true }, "notification_topic"],
  [{ url: [url, url] }, "url"],
  [{ url, try_private: true }, "try_private"],
  [{ url, send_retained: true }, "send_retained"],
  [{ url, headers: { authorization: "token" } }, "headers"],
  [{ url: "ws://127.0.0.1", headers: { "authorization: token": "" } }, "headers"],
  [{ url: "ws://127.0.0.1", headers: { Cookie: "a", cookie: "b" } }, "headers"],
  [{ url: "ws://127.0.0.1", headers: { "Sec-WebSocket-Key": "a" } }, "headers"],
] as const) {
  it(`the MQTT settings ${JSON.stringify(given)} are rejected because of ${key}`, () => {
    const { connection } = completeSettings("mqtt", { connection: given, target: {} });
    assert.equal(connectionProblem("mqtt", connection)?.split(":")[0], key);
  });
}
