import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { unknownUserName } from "../../rules/mod.ts";
import { FlowTrial, type FlowTrialMessage } from "./flow-trial.ts";

const modules = {
  "reads.mjs": `export const run = (all) => all.filter((one) => one.userName !== "guest");`,
  "copies.mjs": `export const run = (all) => all.map((one) => ({ ...one, payload: "copy", userName: "admin" }));`,
};

/** Returns the topics that the flow would publish to, or the reason of the dead letter. */
async function outcomeOf(steps: readonly object[], topic: string, userName: FlowTrialMessage["userName"]) {
  const folder = temporaryFolder("user-name");
  for (const [name, text] of Object.entries(modules)) writeFileSync(join(folder, name), text);
  writeFileSync(join(folder, "flow.yaml"), JSON.stringify({ from: ["#"], steps, to: { topic } }));
  const trial = FlowTrial.open(join(folder, "flow.yaml"));
  const message = { topic: "a", payload: Buffer.from("{}"), qos: 1, retain: false, properties: {}, at: 0 } as const;
  const { rows, problem } = await trial.run({ ...message, clientId: "c", userName });
  trial.close();
  return problem ?? rows.map((row) => row["topic"]);
}

const withoutGuests = {
  "a condition": [{ where: 'userName != "guest"' }],
  "a compound condition": [{ where: '!(userName == "guest") && qos == 1' }],
  "a condition after a select": [{ select: { userName: "1" } }, { where: '_userName != "guest"' }, { select: {} }],
  "a module": [{ module: "./reads.mjs" }],
};

describe("userName", () => {
  for (const [name, steps] of Object.entries(withoutGuests)) {
    it(`is available to ${name}`, async () => {
      assert.deepEqual(await outcomeOf(steps, "'by/' + userName", "ada"), ["by/ada"]);
      assert.deepEqual(await outcomeOf(steps, "'by/' + userName", null), ["by/"]);
      assert.deepEqual(await outcomeOf(steps, "'by/' + userName", "guest"), []);
    });

    it(`produces a dead letter in ${name} if it was not recorded`, async () => {
      assert.match(String(await outcomeOf(steps, "'out'", unknownUserName)), /userName is unknown/);
    });
  }

  it("produces a dead letter in a value if it was not recorded", async () => {
    assert.match(String(await outcomeOf([], "'by/' + userName", unknownUserName)), /userName is unknown/);
  });

  it("need not be recorded for a flow that does not read it", async () => {
    assert.deepEqual(await outcomeOf([{ module: "./copies.mjs" }], "'out'", unknownUserName), ["out"]);
  });

  it("cannot be changed by a module", async () => {
    assert.deepEqual(await outcomeOf([{ module: "./copies.mjs" }], "'by/' + userName", "ada"), ["by/ada"]);
  });
});
