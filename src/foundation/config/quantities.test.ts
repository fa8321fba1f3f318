import assert from "node:assert/strict";
import { it } from "node:test";
import { parseQuantity } from "../base/mod.ts";
import { loadConfig } from "./load-config.ts";

const load = (text: string, env = {}): ReturnType<typeof loadConfig>["config"] => loadConfig({ text, env }).config;

it("sizes and durations have the value of their unit", () => {
  const sizes = { "10MB": 1e7, "10 mb": 1e7, "1.1kB": 1100, "64MiB": 2 ** 26, "1.5 GiB": 3 * 2 ** 29, "0B": 0 };
  for (const [text, bytes] of Object.entries(sizes)) assert.equal(parseQuantity(text, "bytes"), bytes, text);
  const durations = { "1h": 3600, "1h30m": 5400, "1 h 30 min": 5400, "1.1h": 3960, "2w": 1_209_600, "500ms": 0.5 };
  for (const [text, seconds] of Object.entries(durations)) assert.equal(parseQuantity(text, "seconds"), seconds, text);
  assert.equal(parseQuantity("64MB", "mb"), 64);
});

it("units apply to top-level keys, lists, named sections and environment variables", () => {
  const file = (size: string, time: string): string => `
max_packet_size_server: ${size}
max_keep_alive: ${time}
listeners: { mqtt: [{ addr: "127.0.0.1:0", limits: { max_bytes_per_second: ${size} } }] }
streams: { history: { filter: "a/#", max_bytes: ${size}, max_age_seconds: ${time} } }
tenants: { acme: { bytes_per_second: ${size} } }
node_id: 1h
`;
  const config = load(file("10MB", "1h"), { AKASA_MAX_EVENT_LOOP_DELAY_MS: "2s" });
  assert.deepEqual(config, load(file("10000000", "3600"), { AKASA_MAX_EVENT_LOOP_DELAY_MS: "2000" }));
  assert.equal(config.node_id, "1h");
});

it("a wrong, ambiguous or too fine unit is an error that names the key", () => {
  for (const text of ["1h", "10M", "10Mb", "-1MB", "1,5MB", "MB"])
    assert.throws(() => load(`max_store_bytes: ${text}`), /line 1: max_store_bytes: .*such as 10MB/, text);
  for (const text of ["10MB", "1M", "1h30", "500ms", "30d"])
    assert.throws(
      () => load(`max_keep_alive: ${text}`),
      /line 1: max_keep_alive: expected an integer of seconds/,
      text,
    );
  assert.throws(() => load("max_bytes_per_second: 0.1B"), /got 0\.1/);
  assert.throws(() => load("max_connections: 1kB"), /max_connections: expected an integer/);
});
