// Runs the five rules of a module in this folder with default settings, and compares each result with a reference.
import assert from "node:assert/strict";

import { RuleTrial } from "../../../../src/processing/builtins/mod.ts";
import { noProperties } from "../../../../src/foundation/protocol/mod.ts";

const messageCount = Number(process.env["TEST_RULE_MESSAGES"] ?? 3000);
const head = { qos: 1, retain: false, properties: noProperties, clientId: "c", userName: null, at: 0 } as const;

interface Reading {
  readonly celsius: number;
  readonly status: string;
  readonly note: string;
  readonly samples: readonly number[];
}

/** Long decimals, text beyond ASCII, and now and then a long list. */
function readingOf(index: number): Reading {
  return {
    celsius: Math.fround(1 + ((index * 7919) % 997) / 10),
    status: ["OK", "OK", "Warning", "FAULT"][(index * index) % 7] ?? "OK",
    note: "Kühler 温度 ".repeat(index % 5),
    samples: Array.from({ length: index % 101 === 0 ? 400 : index % 9 }, (_, at) => at + 0.5),
  };
}

/** The changes to a message, or null if it is dropped. `window` has the device's last ten readings, newest first. */
type Reference = (
  device: string,
  window: readonly [Reading, ...Reading[]],
) => { topic?: string; payload?: object } | null;

const references: Readonly<Record<string, Reference>> = {
  label: (machine) => ({ payload: { machine } }),
  convert: (_, [reading]) => ({ payload: { ...reading, fahrenheit: reading.celsius * 1.8 + 32 } }),
  changes: (_, [reading, before]) => (before?.status === reading.status ? null : {}),
  average: (_, window) => ({
    payload: { mean: window.reduce((sum, { celsius }) => sum + celsius, 0) / window.length },
  }),
  route: (device, [{ status }]) => ({ topic: `status/${status.toLowerCase()}/${device}` }),
};

function assertPayload(text: string, expected: object): void {
  const rounded = JSON.parse(text, (key, value: unknown) => {
    const wanted: unknown = Reflect.get(expected, key);
    return typeof value === "number" && typeof wanted === "number" && Math.abs(value - wanted) < 1e-6 ? wanted : value;
  }) as unknown;
  assert.deepEqual(rounded, expected);
}

/** Sends 100 KB of JSON, and then lets the module's map grow to 40,000 devices. */
async function checkLargeInput(trial: RuleTrial): Promise<void> {
  const send = async (topic: string, reading: object): Promise<string> => {
    const { steps, outcome } = await trial.run({ ...head, topic, payload: Buffer.from(JSON.stringify(reading)) });
    return steps[0]?.problems[0] ?? outcome.kind;
  };
  const reading = { celsius: 1.5, status: "OK" };
  const samples = Array.from({ length: 5500 }, (_, index) => index / 7 + 0.1);
  assert.equal(await send("route/large", { ...reading, samples }), "published");
  for (let first = 0; first < 40_000; first += 200) {
    const results = Array.from({ length: 200 }, (_, index) => send(`changes/${first + index}`, reading));
    assert.deepEqual(new Set(await Promise.all(results)), new Set(["published"]));
  }
  assert.equal(await send("changes/0", reading), "dropped");
}

/**
 * Sends each rule `TEST_RULE_MESSAGES` messages from 1,000 devices.
 * @param isGrowable false for a module whose tables have a fixed size
 */
export async function checkOrdinaryRules(
  wasm: string,
  { isGrowable }: { readonly isGrowable: boolean },
): Promise<void> {
  const trial = await RuleTrial.load([{ module: "akasa:rule", from: ".", options: { wasm } }]);
  try {
    for (const [rule, reference] of Object.entries(references)) {
      const windows = new Map<string, readonly Reading[]>();
      for (let index = 0; index < messageCount; index++) {
        const [device, reading] = [`machine-${index % 1000}`, readingOf(index)];
        const window = [reading, ...(windows.get(device) ?? []).slice(0, 9)] as const;
        windows.set(device, window);
        const topic = `${rule}/${device}`;
        const { steps, outcome } = await trial.run({ ...head, topic, payload: Buffer.from(JSON.stringify(reading)) });
        const expected = reference(device, window);
        assert.equal(
          outcome.kind,
          expected === null ? "dropped" : "published",
          `${rule} ${index}: ${steps[0]?.problems[0]}`,
        );
        if (outcome.kind !== "published") continue;
        assert.equal(outcome.message.topic, expected?.topic ?? topic);
        assertPayload(outcome.message.payload.toString(), expected?.payload ?? reading);
      }
    }
    if (isGrowable) await checkLargeInput(trial);
  } finally {
    trial.close();
  }
}
