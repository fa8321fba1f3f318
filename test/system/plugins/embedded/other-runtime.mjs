import assert from "node:assert/strict";
import { createBroker } from "akasa";
import { anyPort, closeSilentClient, serveOneClient, setups } from "./scenarios.mjs";

const { "two shards": twoShards, ...supported } = setups;
for (const settings of Object.values(supported)) await serveOneClient(createBroker, settings());
await closeSilentClient(createBroker);
await assert.rejects(createBroker({ ...anyPort, ...twoShards() }).start(), /shard threads need Node\.js/);
const files = { cert_file: "cert.pem", key_file: "key.pem", ca_file: "ca.pem", crl_file: "crl.pem" };
const mqtts = { addr: "127.0.0.1:0", verify_peer: true, ...files };
await assert.rejects(createBroker({ listeners: { mqtts } }).start(), /is not supported on .*; use Node\.js/);
