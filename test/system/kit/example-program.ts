import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { connectAsync, type MqttClient } from "mqtt";

import { akasaMain } from "../../kit/akasa-main.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";

const root = join(import.meta.dirname, "../../..");

/** An example whose packages are its own, and not those of Akasa. */
export interface ExampleProgram {
  /** Folder below `examples`. */
  readonly name: string;
  /** A folder in its `node_modules`. */
  readonly packages: string;
  /** What the skipped test says of them. */
  readonly size: string;
  /** Files that a run by hand leaves behind. */
  readonly made?: readonly string[];
}

/** Starts the example in a folder of its own; null, and the test is skipped, where its packages are not installed. */
export async function startExample(
  t: TestContext,
  { name, packages, size, made = [] }: ExampleProgram,
): Promise<MqttClient | null> {
  const example = join(root, "examples", name);
  const installed = join(example, "node_modules", packages);
  if (!existsSync(installed)) {
    t.skip(`its packages are not installed: npm install in examples/${name} (${size})`);
    return null;
  }
  const cwd = temporaryFolder(name);
  const left = new Set(["node_modules", ...made].map((file) => join(example, file)));
  cpSync(example, cwd, { recursive: true, filter: (source) => !left.has(source) });
  mkdirSync(dirname(join(cwd, "node_modules", packages)), { recursive: true });
  symlinkSync(installed, join(cwd, "node_modules", packages));
  const env = { ...process.env, AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0" };
  const words = [akasaMain, "start", "--config", "akasa.yaml"];
  const program = spawn(process.execPath, words, { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  t.after(async () => {
    program.kill();
    if (program.exitCode === null) await once(program, "exit");
  });
  let output = "";
  while (!/127\.0\.0\.1:\d+/.test(output)) output += String((await once(program.stdout, "data"))[0]);
  return connectAsync(`mqtt://${/127\.0\.0\.1:\d+/.exec(output)?.[0]}`);
}
