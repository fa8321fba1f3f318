import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { changedKeys } from "./changed-keys.ts";
import type { Config } from "./config.ts";
import { completeConfig, createConfig, loadConfig } from "./load-config.ts";

const nodes = ["127.0.0.1:7001"];
const durability = "quorum";
const http = { addr: "127.0.0.1:8881" };

function load(cluster: object, env: Record<string, string> = {}): Config {
  return loadConfig({ text: JSON.stringify({ durability, cluster: { nodes, ...cluster } }), env }).config;
}

const storageNodes = ({ cluster }: Config): unknown[] => [cluster?.storage_nodes, cluster?.stores];
const plaintext = ({ listeners }: Config): unknown[] => [listeners.http?.allow_plaintext, listeners.http?.allow_plain];

describe("a renamed key", () => {
  for (const name of ["storage_nodes", "stores"]) {
    it(`is set as cluster.${name} in a file or a program`, () => {
      assert.deepEqual(storageNodes(load({ [name]: 3 })), [3, 3]);
      assert.deepEqual(storageNodes(createConfig({ durability, cluster: { nodes, [name]: 3 } })), [3, 3]);
    });

    it(`is overridden by the variable of cluster.${name}, whichever name the file uses`, () => {
      const env = { [`AKASA_CLUSTER_${name.toUpperCase()}`]: "1" };
      assert.deepEqual(storageNodes(load({ stores: 3 }, env)), [1, 1]);
      assert.deepEqual(storageNodes(load({ storage_nodes: 3 }, env)), [1, 1]);
    });
  }

  for (const name of ["allow_plaintext", "allow_plain"]) {
    it(`is switched off as ${name} in a copy of a configuration`, () => {
      const config = createConfig({ listeners: { mqtt: { addr: "127.0.0.1:1883" }, http: { ...http, [name]: true } } });
      assert.deepEqual(plaintext(config), [true, true]);
      const listeners = { ...config.listeners, http: { ...config.listeners.http, [name]: false } };
      assert.deepEqual(plaintext(completeConfig({ ...config, listeners })), [false, false]);
      assert.deepEqual(plaintext(createConfig({ listeners })), [false, false]);
    });
  }

  it("has its default under both names", () => {
    assert.deepEqual(storageNodes(createConfig({ durability, cluster: nodes })), [5, 5]);
  });

  it("rejects different values under its two names", () => {
    const conflict = /is an alias of cluster\.storage_nodes, which has a different value/;
    const cluster = { nodes, stores: 3, storage_nodes: 5 };
    assert.throws(() => load(cluster), conflict);
    assert.throws(() => load({}, { AKASA_CLUSTER_STORES: "3", AKASA_CLUSTER_STORAGE_NODES: "5" }), conflict);
    assert.throws(() => createConfig({ durability, cluster }), conflict);
    assert.throws(() => completeConfig({ ...createConfig(), cluster }), conflict);
  });

  it("is reported once when it changes", () => {
    assert.deepEqual(changedKeys(load({ stores: 3 }), load({})), ["cluster.storage_nodes"]);
  });
});
