import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { loadConfig } from "../src/config/mod.ts";

const packaging = join(import.meta.dirname, "../packaging");

interface Service {
  readonly environment?: Readonly<Record<string, string>>;
  readonly build?: object;
  readonly pull_policy?: string;
}

interface Compose {
  readonly services: Readonly<Record<string, Service>>;
}

function readCompose(name: string): Compose {
  return parse(readFileSync(join(packaging, "container", name), "utf8"), { merge: true }) as Compose;
}

describe("the configurations that come with containers", () => {
  it("admit no client until an operator has configured authentication", () => {
    const file = join(packaging, "container/akasa.yaml");
    assert.throws(() => loadConfig({ file, env: {} }), /auth\.enable: missing/);
    const { environment = {} } = readCompose("compose.yaml").services["akasa"] ?? {};
    assert.equal(loadConfig({ file, env: environment }).config.auth.enable, false);
  });

  it("build the image, and look for none of its name in a registry", () => {
    for (const name of ["compose.yaml", "compose-cluster.yaml"]) {
      const own = Object.values(readCompose(name).services).filter(({ build }) => build !== undefined);
      assert.ok(own.length > 0 && own.every((service) => service.pull_policy === "never"), name);
    }
  });

  it("make three nodes of one cluster", () => {
    const { services } = readCompose("compose-cluster.yaml");
    const file = join(packaging, "container/akasa.yaml");
    const nodes = Object.values(services).flatMap(({ environment: env }) => (env === undefined ? [] : [env]));
    const clusters = nodes.map((env) => loadConfig({ file, env }).config.cluster);
    assert.deepEqual(
      clusters.map((cluster) => cluster?.node),
      clusters[0]?.nodes,
    );
  });
});

it("the Debian package comes with a configuration that can be started", () => {
  assert.deepEqual(loadConfig({ file: join(packaging, "debian/akasa.yaml"), env: {} }).warnings, []);
});

it("the Debian package serves the dashboard on loopback, and can store what is created there", () => {
  const { config } = loadConfig({ file: join(packaging, "debian/akasa.yaml"), env: {} });
  assert.equal(config.listeners.http?.addr, "127.0.0.1:8881");
  assert.equal(config.auth.password_file, "/var/lib/akasa/managed/passwords");
});
