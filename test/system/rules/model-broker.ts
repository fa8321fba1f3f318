import { execFile } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

import type { ApiSchemas } from "../../../src/admin/http/mod.ts";
import { runProcessingCommand } from "../../fixtures/cli/processing-commands.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

export const fixtures: string = join(import.meta.dirname, "../../fixtures/models");
export const fileOf = (model: string): string => join(fixtures, `${model}.onnx`);

/** Runs a command in another process, and returns its output. */
export async function akasa(args: readonly string[], env: object = {}): Promise<string> {
  const options = { cwd: fixtures, env: { ...process.env, ...env } };
  return (await promisify(execFile)(process.execPath, [akasaMain, ...args], options)).stdout;
}

/** A broker with two clients. The subscriber receives all topics of one level. */
export interface ModelBroker extends AsyncDisposable {
  readonly rules_dir: string;
  readonly api: Awaited<ReturnType<typeof startTestApi>>;
  readonly publisher: RawClient;
  connect(): Promise<RawClient>;
  next(): Promise<unknown>;
  cli(line: string): Promise<void>;
  printed(line: string): Promise<string>;
  report(name: string): Promise<ApiSchemas["Rule"] | undefined>;
  burst(topic: string, payloads: readonly unknown[], count?: number): Promise<unknown[]>;
}

/** A broker with a rule for each model, which applies to the topic of the model's name. */
export async function start(models: Readonly<Record<string, object>>, settings: object = {}): Promise<ModelBroker> {
  const rules_dir = temporaryFolder("model-rules");
  for (const [name, options] of Object.entries(models)) {
    copyFileSync(fileOf(name), join(rules_dir, `${name}.model`));
    if ("shadow" in options) copyFileSync(fileOf(name), join(rules_dir, `${name}.shadow`));
    const values = { filter: name, model: `${name}.model`, input: "payload", select: "output", ...options };
    writeFileSync(join(rules_dir, `${name}.yaml`), JSON.stringify(values));
  }
  const api = await startTestApi({ rules_dir, sys_interval_seconds: 0, ...settings });
  const connect = (): Promise<RawClient> => RawClient.connected(api.admin, 5);
  const [publisher, subscriber] = [await connect(), await connect()];
  await subscriber.subscribe("+");
  const headers = { authorization: `Bearer ${api.keys.admin}` };
  const next = async (): Promise<unknown> => JSON.parse(String((await subscriber.receive()).payload));
  const broker = {
    rules_dir,
    publisher,
    connect,
    next,
    api,
    /** Runs a command in this process. */
    async cli(line: string): Promise<void> {
      const words = line.split(" ").map((word) => (word.endsWith(".onnx") ? join(fixtures, word) : word));
      await runProcessingCommand([...words, "--json", "--url", api.admin.url, `--key=${api.keys.admin}`]);
    },
    printed: (line: string) => akasa([...line.split(" "), "--url", api.admin.url], { AKASA_API_KEY: api.keys.admin }),
    async report(name: string): Promise<ApiSchemas["Rule"] | undefined> {
      const response = await fetch(`${api.admin.url}/api/v1/rules`, { headers });
      return ((await response.json()) as { items: ApiSchemas["Rule"][] }).items.find((item) => item.name === name);
    },
    /** Publishes a burst, and returns the first `count` deliveries. */
    async burst(topic: string, payloads: readonly unknown[], count = payloads.length): Promise<unknown[]> {
      for (const payload of payloads) publisher.publish(topic, JSON.stringify(payload));
      const results: unknown[] = [];
      while (results.length < count) results.push(await next());
      return results;
    },
    [Symbol.asyncDispose]: () => api[Symbol.asyncDispose](),
  };
  for (const name of Object.keys(models)) while (!(await broker.report(name))?.model) await pollInterval();
  return broker;
}
