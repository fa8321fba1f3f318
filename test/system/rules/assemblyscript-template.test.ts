import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { promisify } from "node:util";

import { silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { LiveGuest } from "../../../src/processing/rules/mod.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";

const root = join(import.meta.dirname, "../../..");

/** Does what the topic of a message says. */
const rule = `
import { eachMessage, emit, Message } from "./akasa";
export { akasa_1_alloc } from "./akasa";

function onMessage(message: Message): void {
  const does = message.topic;
  if (does == "number") {
    message.writeNumber(message.number("value"), <i32>message.number("decimals"));
  } else if (does == "between") {
    message.write("first, ");
    message.topic = "ünter/" + "long/".repeat(200);
    emit("new", "x".repeat(5000));
    message.write("second €").write(", third");
  } else if (does == "split") {
    emit("a", "1", 1);
    emit("b", "2");
    message.drop();
  } else if (does == "text") {
    message.text = message.text.toUpperCase();
  }
}

export function akasa_1_run(at: usize, _bytes: i32): i64 {
  return eachMessage(at, onMessage);
}
`;

describe("rules in AssemblyScript", () => {
  let guest: LiveGuest;

  before(async () => {
    const folder = temporaryFolder("assemblyscript");
    cpSync(join(root, "templates/assemblyscript/assembly"), folder, { recursive: true });
    writeFileSync(join(folder, "rule.ts"), rule);
    const compiler = join(root, "node_modules/assemblyscript/bin/asc.js");
    const file = join(folder, "rule.wasm");
    await promisify(execFile)(process.execPath, [compiler, join(folder, "rule.ts"), "-O3", "-o", file]);
    const limits = { fuel: 100_000, startFuel: 1_000_000, memoryMegabytes: 16 };
    guest = await LiveGuest.open({ file, name: "rule", limits, output: { messages: 100, bytes: 1_000_000 } });
  });

  /** Topics and payloads that come out; null: all messages stay as they are. */
  function run(...messages: readonly (readonly [topic: string, payload: string])[]): unknown {
    const inputs = messages.map(([topic, text]) => {
      const payload = Buffer.from(text);
      const place = { payload, payloadStart: 0, payloadEnd: payload.length, properties: Buffer.alloc(0) };
      return { id: 0, at: 0, topic, ...place, publisherId: "", qos: 0, retain: false, expirySeconds: -1 } as const;
    });
    const results = guest.run(inputs, { clock: systemClock, logger: silentLogger });
    return results?.map(({ source, topic, payload }) => [source, topic, payload?.toString() ?? null]) ?? null;
  }

  it("write numbers as JSON has them, with the decimals that are asked for", () => {
    const numbers = [
      ["0", 0, "0"],
      ["-0.04", 1, "0.0"],
      ["-21.55", 1, "-21.6"],
      ["0.5", 3, "0.500"],
      ["7", 0, "7"],
      ["70.7", 1, "70.7"],
      ["12345678.9", 2, "12345678.90"],
      ["4294967296", 0, "4294967296"],
      ["-99999999999999", 1, "-99999999999999.0"],
      ["1e300", 2, "1e+300"],
      ["2.5e-3", 4, "0.0025"],
      ["0.5", 16, "0.500000000000000"],
      ["7", -1, "7"],
      ["123456789012345678", 0, "123456789012345680.0"],
      ['"text"', 0, "null"],
    ] as const;
    const messages = numbers.map(
      ([value, decimals]) => ["number", `{"value": ${value} ,"decimals":${decimals}}`] as const,
    );
    assert.deepEqual(
      run(...messages),
      numbers.map(([, , written], index) => [index, null, written]),
    );
  });

  it("write a payload in pieces, whatever else they make in between", () => {
    assert.deepEqual(run(["number", '{"value":1,"decimals":0}'], ["between", ""], ["other", ""], ["text", "äbc"]), [
      [0, null, "1"],
      [1, `ünter/${"long/".repeat(200)}`, "first, second €, third"],
      [1, "new", "x".repeat(5000)],
      [2, null, null],
      [3, null, "ÄBC"],
    ]);
  });

  it("make several messages of one, which itself is dropped", () => {
    assert.deepEqual(run(["other", ""], ["split", ""], ["split", ""]), [
      [0, null, null],
      [1, "a", "1"],
      [1, "b", "2"],
      [2, "a", "1"],
      [2, "b", "2"],
    ]);
    assert.equal(run(["other", ""], ["other", ""]), null);
  });
});
