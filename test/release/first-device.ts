// The job that every package has to do: from `akasa init` to a device whose messages survive a crash of the broker.
import assert from "node:assert/strict";
import { join } from "node:path";
import { type RealClient, run } from "../kit/mod.ts";
import { onLoopback } from "../system/acme-init.ts";
import type { UserFolder } from "../system/user-folder.ts";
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

/**
 * Sets up TLS and a password, queues a message for an offline session, kills the broker, and receives the message from
 * the next broker. Also checks the native transport and the dashboard.
 * @param whileStopped runs between the two brokers
 */
export async function servesFirstDevice(
  { host, init, start }: Installation,
  whileStopped?: () => Promise<unknown>,
): Promise<void> {
  needs("mosquitto-clients", "curl");
  const printed = await outputOf(init(["--host", "localhost", "--user", "pump", "--json"]));
  const { caFile, user } = JSON.parse(printed) as { caFile: string; user: { password: string } };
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

  await using second = start();
  assert.equal(await outputOf(host.client([...subscriber, ...(await device(second)), "-C", "1"])), "queued");
  const dashboard = `https://127.0.0.1:${await portOf(second, "http")}/`;
  assert.match(await outputOf(host.client(["curl", "-fsS", "--noproxy", "*", "--cacert", ca, dashboard])), /<script/);
  await second.stop();
  assert.match(await outputOf(second), /transport=(?:io_uring|epoll)/);
}
