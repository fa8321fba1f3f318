// Times a task without a broker: as JavaScript, as the unmodified module, and with Akasa's metering and copies.
import { readFileSync } from "node:fs";

import { silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { LiveGuest, ruleFuelDefault, ruleTimeDefault } from "../../../src/processing/rules/mod.ts";
import { measure, type Variant } from "../../publishing/publish-rounds.ts";
import { transform } from "./hook.ts";
import { payloads } from "./payloads.ts";

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  akasa_1_alloc(bytes: number): number;
  akasa_1_run(at: number, bytes: number): bigint;
}

declare const WebAssembly: { instantiate(bytes: Buffer): Promise<{ instance: { exports: Exports } }> };

const inputBytes = 4096;

/** Writes all inputs in advance, and returns a function that only calls the module. */
async function bareModule(file: string, topic: string, inputs: readonly Buffer[]): Promise<(index: number) => unknown> {
  const { exports } = (await WebAssembly.instantiate(readFileSync(file))).instance;
  const first = exports.akasa_1_alloc(inputs.length * inputBytes);
  const memory = Buffer.from(exports.memory.buffer);
  for (const [index, payload] of inputs.entries()) {
    const at = first + index * inputBytes;
    const header = [1, 1, 0, 0, 0, 0, at + 64, topic.length, at + 128, payload.length, at, 0, at, 0, 0, 0];
    new Uint32Array(memory.buffer, at).set(header);
    memory.write(topic, at + 64);
    memory.set(payload, at + 128);
  }
  return (index) => exports.akasa_1_run(first + index * inputBytes, inputBytes);
}

/** Returns one line with the microseconds per message of each variant. */
export async function hostShare(file: string, task: string): Promise<string> {
  const topic = `plant/${task}`;
  const inputs = Array.from({ length: 100 }, (_, index) => payloads[task]?.(index) as Buffer);
  const limits = { ...ruleFuelDefault, time: ruleTimeDefault, startFuel: 1_000_000, memoryMegabytes: 64 };
  const guest = await LiveGuest.open({
    file,
    name: "module",
    limits,
    output: { messages: 1, bytes: 1000, inPlace: true },
  });
  const services = { clock: systemClock, logger: silentLogger };
  const properties = Buffer.alloc(0);
  const calls = inputs.map((payload) => [
    {
      id: 0,
      at: 0,
      topic,
      payload,
      payloadStart: 0,
      payloadEnd: payload.length,
      properties,
      publisherId: "p",
      qos: 0,
      retain: false,
      expirySeconds: -1,
    } as const,
  ]);
  const timed = (name: string, call: (index: number) => unknown): Variant => ({
    name,
    run() {
      const before = process.hrtime.bigint();
      for (let index = 0; index < inputs.length; index++) call(index);
      return Promise.resolve(Number(process.hrtime.bigint() - before) / inputs.length);
    },
  });
  const variants = [
    timed("JavaScript", (index) => transform(topic, inputs[index] as Buffer)),
    timed("bare module", await bareModule(file, topic, inputs)),
    timed("metered, with copies", (index) => guest.run(calls[index] ?? [], services)),
  ];
  const times = Array.from(await measure(variants, 200), ([name, time]) => `${name} ${(time / 1000).toFixed(2)} µs`);
  return `${task} without a broker: ${times.join("; ")}\n`;
}
