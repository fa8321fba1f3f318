import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseListenerAddress } from "./address.ts";
import { defaultConfig, loadConfig, type LoadedConfig } from "./load-config.ts";

function load(env: Record<string, string>): LoadedConfig {
  return loadConfig({ env });
}

describe("an environment variable", () => {
  it("of a Service or an image with our name is ignored, and is reported if it may be an error", () => {
    const ofKubernetes = {
      AKASA_SERVICE_HOST: "10.0.0.1",
      AKASA_SERVICE_PORT: "1883",
      AKASA_SERVICE_PORT_MQTT: "1883",
      AKASA_PORT: "tcp://10.0.0.1:1883",
      AKASA_PORT_1883_TCP: "tcp://10.0.0.1:1883",
      AKASA_PORT_1883_TCP_PROTO: "tcp",
      AKASA_PORT_1883_TCP_PORT: "1883",
      AKASA_PORT_1883_TCP_ADDR: "10.0.0.1",
      AKASA_MQTT_TLS_SERVICE_HOST: "10.0.0.2",
      AKASA_MQTT_TLS_PORT: "tcp://10.0.0.2:8883",
    };
    const started = load(ofKubernetes);
    assert.deepEqual([started.config, started.warnings], [defaultConfig(), []]);
    const { config, warnings } = load({ AKASA_VERSION: "1.2", AKASA_HOME: "/opt/akasa" });
    assert.deepEqual(config, defaultConfig());
    assert.deepEqual(
      warnings.map(({ key, message }) => `${key}: ${message}`),
      ["environment AKASA_HOME: unknown variable", "environment AKASA_VERSION: unknown variable"],
    );
  });

  for (const [name, value] of [
    ["AKASA_AUTH_ENABLED", "true"],
    ["AKASA_ENABLE_AUTH", "true"],
    ["AKASA_LISTENERS_MQTT_PORT", "1884"],
    ["AKASA_LOGLEVEL", "debug"],
  ] as const) {
    it(`that misspells a key is an error: ${name}`, () => {
      assert.throws(() => load({ [name]: value }), /unknown variable; did you mean AKASA_/);
    });
  }

  const texts: readonly (readonly [name: string, text: string, key: string, value: unknown])[] = [
    ["AKASA_DATA_DIR", "/data #1", "data_dir", "/data #1"],
    ["AKASA_DATA_DIR", "C:\\data: new", "data_dir", "C:\\data: new"],
    ["AKASA_DATA_DIR", '"/my data"', "data_dir", "/my data"],
    ["AKASA_NODE_ID", "007", "node_id", "007"],
    ["AKASA_NODE_ID", "true", "node_id", "true"],
    ["AKASA_SHARDS", "2", "shards", 2],
    ["AKASA_SASL_MECHANISMS", "SCRAM-SHA-256, SCRAM-SHA-512", "sasl_mechanisms", ["SCRAM-SHA-256", "SCRAM-SHA-512"]],
  ];
  for (const [name, text, key, value] of texts) {
    it(`means what it says, whatever YAML would make of it: ${name}=${text}`, () => {
      assert.deepEqual((load({ [name]: text }).config as unknown as Record<string, unknown>)[key], value);
    });
  }

  for (const [text, modules] of [
    ["@plant/hooks", ["@plant/hooks"]],
    ["akasa:presence, ./mine.ts", ["akasa:presence", "./mine.ts"]],
    ["[akasa:presence, { module: mine, options: { a: 1 } }]", ["akasa:presence", "mine"]],
  ] as const) {
    it(`names modules of hooks: AKASA_HOOKS=${text}`, () => {
      assert.deepEqual(
        load({ AKASA_HOOKS: text }).config.hooks.map(({ module }) => module),
        modules,
      );
    });
  }

  it("is an error if a list of modules is not closed", () => {
    assert.throws(() => load({ AKASA_HOOKS: "[akasa:presence, mine" }), /expected a list of modules/);
  });

  it("may give the address of a listener as *:1883", () => {
    const env = { AKASA_LISTENERS_MQTT_ADDR: "*:1883", AKASA_AUTH_ENABLE: "false" };
    const { mqtt } = load(env).config.listeners;
    assert.partialDeepStrictEqual(mqtt, { addr: "*:1883" });
    assert.deepEqual(parseListenerAddress("*:1883"), { kind: "tcp", host: "0.0.0.0", port: 1883 });
  });
});
