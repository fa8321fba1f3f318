import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";

import { manualText } from "../../../../test/kit/manual.ts";
import { sequencedPayload, sparkplugPayload } from "../../../../test/kit/sparkplug.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { checkFlowFolder } from "../definition/check-flow-folder.ts";
import { readFlowFile } from "../definition/flow-files.ts";
import { readDraft } from "../host/read-draft.ts";
import { FlowSteps, type StepsResult } from "./flow-steps.ts";
import { FlowTrial, publicationOf } from "./flow-trial.ts";

const head = { qos: 1, retain: false, properties: {}, clientId: "c", at: 0 } as const;
const guide = manualText("flows-decoding.md");

type Sent = readonly [topic: string, payload: Buffer | string];

/** The rows of the last message, or the reason of its dead letter. */
async function run(flow: string, ...messages: readonly Sent[]): Promise<unknown> {
  const file = join(temporaryFolder("decode-step"), "f.yaml");
  writeFileSync(file, flow);
  const trial = FlowTrial.open(file);
  let last: unknown;
  for (const [topic, payload] of messages) {
    const { rows, problem } = await trial.run({ ...head, topic, payload: Buffer.from(payload) });
    last = problem ?? rows;
  }
  trial.close();
  return last;
}

function valuesOf(steps: readonly object[], expression: string, payload: Buffer | string): Promise<unknown> {
  return run(JSON.stringify({ from: ["a"], steps, to: { topic: "'b'", payload: expression } }), ["a", payload]);
}

function exampleOf(name: string): string {
  return new RegExp(`# flows/${name}.yaml\n([^\`]*)`).exec(guide)?.[1] ?? assert.fail(name);
}

describe("the decode step", () => {
  const cases = [
    ["keeps bytes as bytes", [{ decode: "cbor" }], "payload.b.hex()", Buffer.from("a1616241ff", "hex"), ["ff"]],
    ["reads decompressed data as JSON", [{ decode: "gzip" }], "payload.a", gzipSync('{"a":1}'), [1]],
    ["turns ON into true", [{ decode: "plain" }], "payload", " on\n", [true]],
    ["decodes each part", [{ for_each: "payload" }, { decode: "number" }], "payload + index", '["1","+1"]', [1, 2]],
    ["is not needed for a bare ON", [{ where: "payload == 'ON'" }], "payload", "ON\n", ["ON"]],
    ["is not needed for NaN and NUL", [{ where: "payload.a == 1" }], "[payload.b]", '{"a":1,"b":nan}\0', [[null]]],
    ["leaves a selected raw alone", [{ select: { raw: "text" } }], "[raw, string(_raw)]", "x", [["x", '{"raw":"x"}']]],
  ] as const;
  for (const [name, steps, expression, payload, expected] of cases) {
    it(name, async () => {
      const rows = expected.map((value) => ({ topic: "b", payload: value }));
      assert.deepEqual(await valuesOf(steps, expression, payload), rows);
    });
  }

  it("passes the metrics of a large birth on in slices, in order", async () => {
    const dependencies = { directory: ".", clock: systemClock, logger: silentLogger };
    const definitions = [{ decode: "sparkplug" }, { for_each: "payload.metrics" }];
    const steps = new FlowSteps(definitions, { name: "item.name" }, { dependencies, states: {} });
    const names = Array.from({ length: 16_000 }, (_, index) => `m${index}`);
    const batch = [names, ["next"]].map((some, number) => {
      const payload = sequencedPayload(
        0,
        some.map((name) => ({ name, type: 11 })),
      );
      return { number, publication: publicationOf({ ...head, topic: "spBv1.0/g/NBIRTH/n", payload }) };
    });
    const slices = [];
    for (
      let slice: StepsResult | undefined = await steps.run(batch);
      slice !== undefined;
      slice = await slice.next?.()
    ) {
      slices.push(Array.from(slice.rows.keys(), ({ values }) => values["name"]));
    }
    assert.deepEqual(slices, [names.slice(0, 15_000), names.slice(15_000), ["next"]]);
  });

  it("rejects an unknown format, and sparkplug after a step that changes payloads", async () => {
    await assert.rejects(valuesOf([{ decode: "xml" }], "1", ""), /steps\.0\.decode: expected base64, /);
    await assert.rejects(valuesOf([{ decode: "hex" }, { decode: "sparkplug" }], "1", ""), /only `where` steps/);
  });

  it("accepts only the flow's own .proto file in a draft, and validates it", () => {
    const directory = temporaryFolder("decode-draft");
    const flowWith = (decode: object): string =>
      JSON.stringify({ from: ["a"], steps: [{ decode }], to: { topic: "'b'" } });
    writeFileSync(join(directory, "own.proto"), 'syntax = "proto3"; message A { int32 a = 1; }');
    writeFileSync(join(directory, "f.yaml"), flowWith({ protobuf: "own.proto" }));
    const flow = { directory, name: "f", definition: readFlowFile(join(directory, "f.yaml"), directory) };
    readDraft(flow, flowWith({ protobuf: "own.proto", message: "A" }));
    assert.throws(() => readDraft(flow, flowWith({ protobuf: "own.proto", message: "B" })), /message types: A/);
    assert.throws(() => readDraft(flow, flowWith({ protobuf: "../other.proto" })), /not a \.proto file that this flow/);
  });

  it("has its .proto file checked by check-config", () => {
    const directory = temporaryFolder("decode-check");
    writeFileSync(
      join(directory, "f.yaml"),
      "from: [a]\nsteps: [{ decode: { protobuf: a.proto } }]\nto: { topic: topic }",
    );
    assert.match(checkFlowFolder(directory).flows.join(), /steps\.0\.decode: .*a\.proto/);
  });
});

describe("the examples of the guide", () => {
  it("decode compressed JSON", async () => {
    const rows = await run(exampleOf("readings"), ["plant/7/reading", gzipSync('{"celsius":20}').toString("base64")]);
    assert.deepEqual(rows, [{ topic: "decoded/7", payload: { celsius: 20 } }]);
  });

  it("decode an uplink of The Things Stack", async () => {
    const uplink = JSON.stringify({ uplink_message: { frm_payload: "/wZa" } });
    const rows = await run(exampleOf("uplinks"), ["v3/app/devices/tank/up", uplink]);
    assert.deepEqual(rows, [{ topic: "readings/tank", payload: { celsius: -2.5, battery: 90 } }]);
  });

  it("split Sparkplug metrics", async () => {
    const birth: Sent = ["spBv1.0/g/NBIRTH/n", sparkplugPayload({ name: "level", alias: 3, type: 2, int: 0 })];
    const rows = await run(exampleOf("metrics"), birth, [
      "spBv1.0/g/NDATA/n",
      sparkplugPayload({ alias: 3, int: -12 }),
    ]);
    assert.deepEqual(rows, [{ topic: "metrics/n/level", payload: -12 }]);
  });
});
