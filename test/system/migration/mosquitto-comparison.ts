/** Runs one configuration on mosquitto and, after the import, on Akasa, and compares what the same clients can do. */
import assert from "node:assert/strict";
import { pbkdf2Sync } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { mock } from "node:test";

import { startBroker } from "../../../src/server/broker/mod.ts";
import { run as runCommand } from "../../../src/admin/cli/mod.ts";
import { loadConfig } from "../../../src/foundation/config/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { type Finished, freePorts, type RealClient, run, SkipTest, temporaryFolder } from "../../kit/mod.ts";

const program = "/usr/sbin/mosquitto";
const portsPerSetup = 8;

/** mosquitto or Akasa. */
export interface Reloadable {
  /** Reads the changed files again, as after SIGHUP. */
  reload(): Promise<unknown>;
  stop(): Promise<unknown>;
}

/** Lists what succeeded, one line for each outcome. */
export type Probe = (ports: readonly number[], broker: Reloadable) => Promise<string[]>;

/** A configuration and the clients that try it. */
export interface Setup {
  /** The text of mosquitto.conf. `PORT0` to `PORT7` stand for free ports. */
  readonly conf: string;
  readonly probe: Probe;
  /** Starts the servers that the configuration connects to. It runs once for each broker. */
  readonly prepare?: (ports: readonly number[]) => Promise<AsyncDisposable>;
  /** Outcomes that mosquitto must show, so that the comparison cannot pass because nothing works. */
  readonly works: readonly string[];
  /** Outcomes that Akasa lacks, with the text that the import prints about them. Each entry must apply. */
  readonly lost?: readonly { readonly outcome: RegExp; readonly printed: RegExp }[];
  /** The mount points of the entrances, by index. */
  readonly mountPoints?: Readonly<Record<number, string>>;
  /** True: the import disables a listener or bridge, and exits with code 78. */
  readonly isIncomplete?: boolean;
}

/** Writes a file into a new temporary directory, and returns its path. */
export function inputFile(content: string, name = "input"): string {
  const path = join(temporaryFolder("differential"), name);
  writeFileSync(path, content);
  return path;
}

/** The salt of all password hashes. */
export const salt: Buffer = Buffer.alloc(12, 7);

/** The hash of a password in Base64, with 101 iterations. */
export function hashOf(password: string): string {
  return pbkdf2Sync(password, salt, 101, 64, "sha512").toString("base64");
}

/** The content of a password file in which each user's password is the user name. */
export function passwordLines(...names: readonly string[]): string {
  return names.map((name) => `${name}:$7$101$${salt.toString("base64")}$${hashOf(name)}\n`).join("");
}

/** Collects the text that is written to a stream. The test runner's own binary reports pass through. */
function captured(stream: NodeJS.WriteStream): { readonly texts: string[] } & Disposable {
  const texts: string[] = [];
  const write = stream.write.bind(stream);
  const method = mock.method(stream, "write", (chunk: string | Uint8Array, ...more: []) => {
    return typeof chunk === "string" ? texts.push(chunk) > 0 : write(chunk, ...more);
  });
  return { texts, [Symbol.dispose]: () => method.mock.restore() };
}

/**
 * Imports a configuration without its data. The command runs in this process, because starting Node.js would take
 * longer than the whole comparison. `config` is the path of the result.
 */
export async function importConf(conf: string, ...flags: readonly string[]): Promise<Finished & { config: string }> {
  const [config, data] = [join(dirname(conf), "akasa/akasa.yaml"), join(dirname(conf), "akasa/data")];
  using output = captured(process.stdout);
  using errors = captured(process.stderr);
  const exitCode = await runCommand(["import-mosquitto", conf, "-o", config, "-d", data, "--no-data", ...flags]);
  return { exitCode, output: output.texts.join(""), errors: errors.texts.join(""), config };
}

/** Writes a mosquitto.conf that runs as the current user and logs to standard error. */
export function confFile(text: string): string {
  return inputFile(`user ${userInfo().username}\nset_tcp_nodelay true\nlog_dest stderr\n${text}\n`, "mosquitto.conf");
}

/** Starts mosquitto, and waits until it listens. */
export async function runMosquitto(conf: string): Promise<RealClient> {
  if (!existsSync(program)) throw new SkipTest(`${program} is not installed (Debian package mosquitto)`);
  const mosquitto = run(program, ["-c", conf]);
  await mosquitto.line(/running/);
  return mosquitto;
}

/** Starts Akasa in this process, unless it has a memory limit, which would count the memory of all tests. */
async function runImported(file: string): Promise<Reloadable> {
  const { config } = loadConfig({ file, env: {} });
  if (!readFileSync(file, "utf8").includes("max_memory_bytes:")) return startBroker(config);
  const akasa = run(process.execPath, [akasaMain, "start", "--config", file]);
  await akasa.line(/listening/);
  return { stop: () => akasa.stop(), reload: () => Promise.reject(new Error("a reload needs Akasa in this process")) };
}

/** mosquitto logs before it reloads, but accepts no client until it has finished. */
async function runOriginal(conf: string): Promise<Reloadable> {
  const mosquitto = await runMosquitto(conf);
  const reload = (): Promise<unknown> => {
    mosquitto.signal("SIGHUP");
    return mosquitto.line(/Reloading config/);
  };
  return { stop: () => mosquitto.stop(), reload };
}

/** Fails if Akasa allows more than mosquitto, or lacks an outcome that the import did not report. */
export async function compare(setup: Setup): Promise<void> {
  const { conf, probe, prepare, works, lost = [], mountPoints, isIncomplete = false } = setup;
  const ports = await freePorts(portsPerSetup);
  const path = confFile(conf.replaceAll(/PORT(\d)/g, (_, index: string) => String(ports[Number(index)])));
  const outcomesOn = async (start: () => Promise<Reloadable>): Promise<string[]> => {
    await using _servers = await prepare?.(ports);
    const broker = await start();
    try {
      return [...new Set(await probe(ports, broker))];
    } finally {
      await broker.stop();
    }
  };
  const observed = await outcomesOn(() => runOriginal(path));
  const result = await importConf(path);
  const original = mountPoints === undefined ? observed : await withoutMountPoints(observed, mountPoints);
  assert.deepEqual(without(works, original), [], `mosquitto shows only:\n${original.join("\n")}`);
  assert.equal(result.exitCode, isIncomplete ? 78 : 0, result.output + result.errors);
  const imported = await outcomesOn(() => runImported(result.config));
  const missing = without(original, imported);
  const unreported = missing.filter((one) => !lost.some(({ outcome }) => outcome.test(one)));
  assert.deepEqual({ gained: without(imported, original), unreported }, { gained: [], unreported: [] });
  for (const { outcome, printed } of lost) {
    assert.match(missing.find((one) => outcome.test(one)) ?? "", outcome);
    assert.match(result.output, printed);
  }
}

/** mosquitto 2.0.11 and earlier 2.0 releases leave the mount point in delivered topics. 2.0.12 fixed that bug. */
async function withoutMountPoints(outcomes: string[], mountPoints: Record<number, string>): Promise<string[]> {
  if (!/version 2\.0\.(\d|1[01])\b/.test((await run(program, ["-h"]).finished).output)) return outcomes;
  return outcomes.map((outcome) =>
    outcome.replace(/ > (\S+) > (\d+):/, (_, topic: string, entrance: string) => {
      return ` > ${topic.slice(mountPoints[Number(entrance)]?.length)} > ${entrance}:`;
    }),
  );
}

function without(outcomes: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others);
  return outcomes.filter((outcome) => !excluded.has(outcome));
}
