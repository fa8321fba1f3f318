import assert from "node:assert/strict";
import { it } from "node:test";

import { readYaml } from "../../../foundation/config/mod.ts";
import { uploadFlowFiles } from "./flow-create.ts";

it("--to reads upsert as a list of columns, and any other list as an expression", async () => {
  const to = ["upsert=[device, at]", "values.pair=[topic, at]"];
  const { values } = readYaml(await uploadFlowFiles("minutes", undefined, { from: ["a"], connection: "db", to }));
  assert.deepEqual(values["to"], { connection: "db", upsert: ["device", "at"], values: { pair: "[topic, at]" } });
});
