// The job that every package has to do: from `akasa init` to a device whose messages survive a crash of the broker.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { type RealClient, run } from "../kit/mod.ts";
import { onLoopback } from "../system/listeners/acme-init.ts";
import type { UserFolder } from "../system/kit/user-folder.ts";
import type { IsolatedRoot } from "./isolated-root.ts";
import { needs } from "./needed-programs.ts";
import { outputOf } from "./released.ts";

/** An installed package. */
export interface Installation {
  /** The broker's root directory, and a way into its network. */
  readonly host: Pick<IsolatedRoot, "folder" | "client">;
  readonly init: (flags: readonly string[]) => RealClient;
  readonly start: () => RealClient;
}

/** A package that runs directly on this machine, on free loopback ports. */
export function installationIn(folder: UserFolder): Installation {
  return {
    host: { folder: "/", client: ([program = "", ...words]) => run(program, words) },
    init: (flags) => folder.spawn(["init", ...flags, ...onLoopback, "--mqtts-port", "0"]),
    start: () => folder.spawn(["start", "--config", "akasa.yaml"]),
  };
}

/** Waits for a listener, and returns its port. */
export async function portOf(broker: RealClient, listener: string): Promise<string> {
  const line = await broker.line(new RegExp(`listening listener=${listener} `));
  return /:(\d+)"?$/.exec(line)?.[1] ?? assert.fail(line);
}

/** Adds a plugin that imports "akasa" while it loads, and again when it starts. Returns its removal. */
async function addPlugin(host: Installation["host"], configFile: string): Promise<() => Promise<unknown>> {
  const file = join(dirname(configFile), "probe.mjs");
  const source = `import { definePlugin } from "akasa";
    export const plugin = definePlugin({
      name: "probe",
      async start({ logger }) {
        logger.info("imported", { same: (await import("akasa")).definePlugin === definePlugin });
      },
    });`;
  // A container's volume is visible only in its namespaces, and the broker may run as another user.
  const shell = (script: string): Promise<string> =>
    outputOf(host.client(["sh", "-ec", script, "sh", configFile, file, source]));
  await shell('echo "$3" >"$2"; chmod 644 "$2"; printf "\\nplugins: [./probe.mjs]\\n" >>"$1"');
  return () => shell('rm "$2"; sed -i "/^plugins:/d" "$1"');
}

/**
 * Sets up TLS and a password, queues a message for an offline session, kills the broker, and receives the message from
 * the next broker. Also checks the native transport, the dashboard and a plugin.
 * @param whileStopped runs between the two brokers
 */
export async function servesFirstDevice(
  { host, init, start }: Installation,
  whileStopped?: () => Promise<unknown>,
): Promise<void> {
  needs("mosquitto-clients", "curl");
  const printed = await outputOf(init(["--host", "localhost", "--user", "pump", "--json"]));
  const { configFile, caFile, user } = JSON.parse(printed) as {
    configFile: string;
    caFile: string;
    user: { password: string };
  };
  const ca = join(host.folder, caFile);
  const device = async (broker: RealClient, password = user.password): Promise<string[]> => {
    const address = ["-h", "127.0.0.1", "-p", await portOf(broker, "mqtts"), "--cafile", ca];
    return [...address, "-u", "pump", "-P", password, "-t", "devices/pump/level", "-q", "1"];
  };
  const subscriber = ["mosquitto_sub", "-c", "-i", "pump", "-W", "50"];

  await using first = start();
  await outputOf(host.client([...subscriber, ...(await device(first)), "-E"]));
  const refused = await host.client(["mosquitto_pub", ...(await device(first, "wrong")), "-m", "refused"]).finished;
  assert.match(refused.errors, /Connection Refused/i);
  await outputOf(host.client(["mosquitto_pub", ...(await device(first)), "-m", "queued"]));
  await first.stop("SIGKILL");

  await whileStopped?.();
  // Only now, because the first broker may be an earlier release.
  const removePlugin = await addPlugin(host, join(host.folder, configFile));

  await using second = start();
  assert.equal(await outputOf(host.client([...subscriber, ...(await device(second)), "-C", "1"])), "queued");
  const dashboard = `https://127.0.0.1:${await portOf(second, "http")}/`;
  assert.match(await outputOf(host.client(["curl", "-fsS", "--noproxy", "*", "--cacert", ca, dashboard])), /<script/);
  await second.stop();
  const log = await outputOf(second);
  assert.match(log, /transport=(?:io_uring|epoll)/);
  assert.match(log, /imported plugin=probe same=true/);
  await removePlugin();
}
