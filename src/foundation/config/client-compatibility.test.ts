import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "./load-config.ts";

function warned(text: string, env: Record<string, string> = {}): string[] {
  return loadConfig({ text, env }).warnings.map(({ key }) => key);
}

test("a Receive Maximum that Paho Java reads as negative causes a warning, wherever it is set", () => {
  assert.deepEqual(warned("max_inflight_server: 32768"), ["max_inflight_server"]);
  assert.deepEqual(warned("", { AKASA_MAX_INFLIGHT_SERVER: "65534" }), ["max_inflight_server"]);
  const listeners = `listeners:
  mqtt: [{ addr: "127.0.0.1:1", name: a }, { addr: "127.0.0.1:2", name: b, limits: { max_inflight: 40000 } }]
  ws: { addr: "127.0.0.1:3", limits: { max_inflight: 40000 } }`;
  assert.deepEqual(warned(listeners), ["listeners.mqtt.1.limits.max_inflight", "listeners.ws.limits.max_inflight"]);
});

test("a Receive Maximum that Paho Java can read, or that is not announced, causes no warning", () => {
  for (const value of [32_767, 65_535]) assert.deepEqual(warned(`max_inflight_server: ${value}`), []);
});

test("a file that asks for all Subscription Identifiers in one copy keeps that, with a warning until it confirms", () => {
  const text = "multiple_subscription_id_in_publish: true";
  assert.equal(loadConfig({ text, env: {} }).config.copy_per_subscription_id, false);
  assert.deepEqual(warned(text), ["multiple_subscription_id_in_publish"]);
  assert.deepEqual(warned(`${text}\ncopy_per_subscription_id: false`), []);
});

test("TLS listeners wait as long for a slow device's handshake as mosquitto does", () => {
  const listener = '{ addr: "127.0.0.1:0", cert_file: a, key_file: b }';
  const { listeners } = loadConfig({ text: `listeners: { mqtts: ${listener}, wss: ${listener} }`, env: {} }).config;
  const patient = { handshake_timeout_seconds: 90 };
  assert.partialDeepStrictEqual(listeners, { mqtts: patient, wss: patient });
});

test("the HTTPS listener waits as long for the handshakes of a burst as other TLS listeners", () => {
  const http = '{ addr: "127.0.0.1:0", tls: { cert_file: a, key_file: b } }';
  const text = `listeners: { mqtt: { addr: "127.0.0.1:0" }, http: ${http} }`;
  assert.equal(loadConfig({ text, env: {} }).config.listeners.http?.handshake_timeout_seconds, 90);
});
