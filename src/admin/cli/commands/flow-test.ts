import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";

import { isObject } from "../../../foundation/base/mod.ts";
import type { FlowTrialResult } from "../../../processing/flow/mod.ts";
import { type MessageLine, messageLinesHelp, readMessageLines } from "../message-lines.ts";
import { printTrial, type TriedMessage } from "../output/print-trial.ts";
import { loadConfigFile } from "../load-config-file.ts";

const more = `
  akasa flows test flows/readings.yaml messages.ndjson

Each line of the messages file is a JSON object:

  {"topic":"plant/7/reading","payload":{"celsius":90},"expect":{"machine":"7","celsius":90}}
  {"topic":"plant/7/reading","payload":{"celsius":-99},"expect":[]}
  {"topic":"plant/7/reading","payload":"no JSON","expect":"not JSON"}

${messageLinesHelp}
expect is an object with some fields of the single output record; a list of such objects, empty for no output; or a
substring of the reason why the message becomes a dead letter. The exit code is 1 if a result differs from what is
expected.
`;

/** `akasa flows test` */
export function addFlowTest(flows: Command): void {
  flows
    .command("test")
    .description("Run a flow on sample messages and check the results, without a broker.")
    .argument("<flow>", "the file of the flow")
    .argument("<messages>", "NDJSON file with one message per line")
    .option("--config <file>", "load the plugins of this configuration, for a flow to a plugin's sink")
    .addHelpText("after", more)
    .action(async (file: string, messages: string, { config }: { readonly config?: string }) => {
      if (config !== undefined)
        await (await import("../../../server/broker/mod.ts")).openPlugins(loadConfigFile(config).config.plugins);
      await printTrial(tryFlow(file, messages));
    });
}

/** Runs the steps of a flow on the messages of a file. */
export async function* tryFlow(file: string, messages: string): AsyncGenerator<TriedMessage> {
  // Loaded on demand, because no other command needs the flow engine.
  const { FlowTrial } = await import("../../../processing/flow/mod.ts");
  const trial = FlowTrial.open(file);
  try {
    for (const line of readMessageLines(messages)) {
      const result = await trial.run(line.message);
      const difference = differenceOf(line, result);
      yield { lines: report(line, result, difference), isExpected: difference === null };
    }
  } finally {
    trial.close();
  }
}

function report({ number, message }: MessageLine, result: FlowTrialResult, difference: string | null): string[] {
  const { steps, rows, problem, log } = result;
  // A module may split a message into parts that are written and parts that fail.
  const outcome = rows.map((row) => `-> ${JSON.stringify(row)}`);
  if (problem !== null) outcome.push(`-> dead letter: ${problem}`);
  const noOutput = problem === null ? "filtered" : "no output";
  return [
    `${number}: ${message.topic}`,
    ...steps.map(({ name, payloads }) => `${name}: ${payloads.length === 0 ? noOutput : payloads.join(" ")}`),
    ...log,
    ...(outcome.length === 0 ? ["-> nothing is written"] : outcome),
    ...(difference === null ? [] : [`NOT AS EXPECTED: ${difference}`]),
  ];
}

/** Describes how the result differs from the expectation. Returns null if it matches. */
function differenceOf({ expect, wrong }: MessageLine, { rows, problem }: FlowTrialResult): string | null {
  if (expect === undefined) return null;
  if (typeof expect === "string") {
    if (problem === null) return "it is not a dead letter";
    return problem.includes(expect) ? null : `the reason does not contain ${JSON.stringify(expect)}`;
  }
  const expected: readonly unknown[] = Array.isArray(expect) ? expect : [expect];
  if (!expected.every(isObject)) throw wrong("expect: expected an object, a list of objects or a string");
  if (problem !== null) return "it is a dead letter";
  if (rows.length !== expected.length) return `${rows.length} are written, not ${expected.length}`;
  for (const [index, row] of rows.entries()) {
    for (const [name, value] of Object.entries(expected[index] ?? {})) {
      if (isDeepStrictEqual(row[name], value)) continue;
      return `${name} is ${JSON.stringify(row[name])}, not ${JSON.stringify(value)}`;
    }
  }
  return null;
}
