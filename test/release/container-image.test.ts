// Runs the image as its metadata says, on a read-only root file system. extended/ has the test with Podman.
import assert from "node:assert/strict";
import { chmodSync, chownSync, readdirSync } from "node:fs";
import { privateStorage } from "../../scripts/release/container-image.ts";
import { type RealClient, temporaryFolder } from "../kit/mod.ts";
import { scenario } from "../system/kit/scenario.ts";
import { portOf, servesFirstDevice } from "./first-device.ts";
import { IsolatedRoot } from "./isolated-root.ts";
import { outputOf, releasedImage, succeed, withBuild } from "./released.ts";

interface ImageConfig {
  readonly User: string;
  readonly WorkingDir: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly Healthcheck: { readonly Test: readonly string[] };
}

async function unpackImage(): Promise<{ readonly folder: string; readonly config: ImageConfig }> {
  const storage = privateStorage(temporaryFolder("image"));
  const buildah = (...words: string[]): Promise<string> => succeed("buildah", ...storage, ...words);
  const name = await buildah("from", "--quiet", `docker-archive:${await releasedImage()}`);
  const { Docker } = JSON.parse(await buildah("inspect", name)) as { Docker: { config: ImageConfig } };
  const folder = await buildah("mount", name);
  chmodSync(folder, 0o755);
  return { folder, config: Docker.config };
}

let image: ReturnType<typeof unpackImage> | undefined;

interface Container extends AsyncDisposable {
  readonly host: IsolatedRoot;
  readonly volume: string;
  /** Like `docker run`. Default: the image's command. */
  readonly run: (argv?: readonly string[]) => RealClient;
  /** Like `docker exec`. */
  readonly exec: (...argv: readonly string[]) => RealClient;
  readonly checkHealth: () => Promise<string>;
}

async function newContainer(...variables: readonly string[]): Promise<Container> {
  const { folder, config } = await (image ??= unpackImage());
  const volume = temporaryFolder("volume");
  chownSync(volume, 1883, 1883);
  const host = await IsolatedRoot.open(folder, volume);
  const settings = { user: config.User, directory: config.WorkingDir, variables: [...config.Env, ...variables] };
  return {
    host,
    volume,
    run: (argv = config.Cmd) => host.spawn([...config.Entrypoint, ...argv], settings),
    exec: (...argv) => host.spawn(argv, settings),
    checkHealth: () => outputOf(host.spawn(config.Healthcheck.Test.slice(1), settings)),
    [Symbol.asyncDispose]: () => host[Symbol.asyncDispose](),
  };
}

scenario(
  "the image runs without root, and admits only the users that an operator adds",
  async () => {
    await using container = await newContainer();
    await using broker = container.run();
    await portOf(broker, "http");
    assert.equal(await outputOf(container.exec("id", "--user")), "1883");
    const publish = ["akasa", "pub", "-t", "a", "-m", "x", "-q", "1"];
    assert.notEqual((await container.exec(...publish).finished).exitCode, 0);
    const password = await outputOf(container.exec("akasa", "users", "add", "pump", "--generate"));
    await outputOf(container.exec(...publish, "-u", "pump", "-P", password));
  },
  withBuild,
);

scenario(
  "in a running container, check-config and health accept the configuration in use",
  async () => {
    await using container = await newContainer();
    await using broker = container.run();
    await portOf(broker, "http");
    for (const file of ["/etc/akasa/akasa.yaml", "akasa.yaml"])
      assert.match(await outputOf(container.exec("akasa", "check-config", file)), /no errors/);
    assert.equal(await outputOf(container.exec("akasa", "health")), "ok");
    assert.equal(await container.checkHealth(), "ok");
  },
  withBuild,
);

scenario(
  "before the first start of a read-only container, check-config succeeds and writes nothing",
  async () => {
    await using container = await newContainer();
    assert.match((await container.exec("touch", "/tmp/file").finished).errors, /Read-only/);
    assert.match(await outputOf(container.run(["check-config", "/etc/akasa/akasa.yaml"])), /no errors/);
    assert.deepEqual(readdirSync(container.volume), []);
  },
  withBuild,
);

scenario(
  "after init on an empty volume, the image serves a device over TLS",
  async () => {
    await using container = await newContainer();
    const { host, run } = container;
    await servesFirstDevice({ host, init: (flags) => run(["init", ...flags]), start: run });
  },
  withBuild,
);

scenario(
  "init in a running container takes effect at the restart, and the container stays healthy",
  async () => {
    await using container = await newContainer();
    await using before = container.run();
    await portOf(before, "http");
    await outputOf(container.exec("akasa", "init", "--service", "--yes", "--mqtt-port", "2883"));
    assert.equal(await container.checkHealth(), "ok");
    await before.stop();
    await using after = container.run();
    assert.equal(await portOf(after, "mqtt"), "2883");
    assert.equal(await container.checkHealth(), "ok");
    assert.match((await container.exec("akasa", "init", "--yes").finished).errors, /never overwrites/);
  },
  withBuild,
);

scenario(
  "init refuses a container whose environment would disable the new passwords",
  async () => {
    await using container = await newContainer("AKASA_AUTH_ENABLE=false");
    assert.match((await container.run(["init", "--yes"]).finished).errors, /AKASA_AUTH_ENABLE/);
    assert.deepEqual(readdirSync(container.volume), []);
  },
  withBuild,
);
