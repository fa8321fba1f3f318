import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { readFlowFile } from "../definition/flow-files.ts";
import { FlowTrial } from "./flow-trial.ts";
import { roleOf, type TableTarget } from "../../../integrations/sql/table.ts";

const connections = {
  db: { postgresql: { host: "127.0.0.1", database: "plant", user: "ann" } },
  files: { file: { directory: "out" } },
  remote: { mqtt: { url: "mqtt://127.0.0.1" } },
  kafka: { kafka: { brokers: ["127.0.0.1:9092"] } },
};

function load(flow: object): ReturnType<typeof readFlowFile> {
  const folder = temporaryFolder("flow-names");
  mkdirSync(join(folder, "connections"));
  for (const [name, settings] of Object.entries(connections)) {
    writeFileSync(join(folder, "connections", `${name}.yaml`), JSON.stringify(settings));
  }
  writeFileSync(join(folder, "flow.yaml"), JSON.stringify(flow));
  return readFlowFile(join(folder, "flow.yaml"), folder);
}

async function rowOf(steps: readonly object[], to: object): Promise<unknown> {
  const trial = new FlowTrial(load({ from: ["#"], steps, to }), ".");
  const payload = Buffer.from('{"id":"pump","n":2.5}');
  const properties = { messageExpiryInterval: 60 };
  const { rows, problem } = await trial.run({
    topic: "a/b",
    payload,
    qos: 1,
    retain: true,
    properties,
    clientId: "c",
    at: 0,
  });
  trial.close();
  return problem ?? rows[0];
}

const table = (values: object): object => ({ connection: "db", table: "readings", values });

describe("a name whose value a flow does not know", () => {
  it("is rejected at load for every kind of source", () => {
    for (const source of [
      { http: true },
      ...["remote", "kafka"].map((connection) => ({ connection, topics: ["a"] })),
    ]) {
      for (const name of ["clientId", "userName"]) {
        const flow = { source, steps: [{ where: `${name} != "guest"` }], to: { topic: "topic" } };
        assert.throws(() => load(flow), new RegExp(`${name} is not available .*does not report who published`));
      }
    }
  });
});

describe("the names of a flow", () => {
  it("include the Message Expiry Interval among the properties", async () => {
    assert.deepEqual(await rowOf([], table({ v: "properties.messageExpiryInterval" })), { v: 60 });
  });

  it("describe the selected payload after a select", async () => {
    assert.deepEqual(await rowOf([{ select: { a: "'ä'" } }], table({ text: "text", size: "size" })), {
      text: '{"a":"ä"}',
      size: 10,
    });
  });

  const builtIn = "id topic levels text size qos retain clientId userName properties at type string list map";
  for (const name of builtIn.split(" ")) {
    it(`refer to the selected value of ${name}, whatever its type`, async () => {
      const steps = [{ select: { [name]: "payload.id" } }, { where: `${name} == "pump" && type(${name}) == string` }];
      assert.deepEqual(await rowOf(steps, table({ v: name, key: `payload.${name}` })), { v: "pump", key: "pump" });
    });
  }

  it("keep a hidden built-in name available with an underscore", async () => {
    const steps = [{ select: { id: "payload.id", topic: "1", payload: "payload.n" } }];
    const values = { id: "_id", topic: "_topic", payload: "payload", whole: "_payload.id" };
    assert.deepEqual(await rowOf(steps, table(values)), { id: 1, topic: "a/b", payload: 2.5, whole: "pump" });
  });

  it("keep the message number and the whole payload in the default document", async () => {
    const row = await rowOf([{ select: { id: "payload.id", text: "'on'" } }], { connection: "files", name: "out" });
    const line = { id: 1, topic: "a/b", clientId: "c", at: "1970-01-01T00:00:00.000Z" };
    assert.deepEqual(row, { line: { ...line, payload: '{"id":"pump","text":"on"}' } });
  });

  it("deduplicate rows only by the message number", () => {
    const columnOf = (selects: readonly object[], values: object): string | null => {
      const { target } = load({ from: ["#"], steps: selects.map((select) => ({ select })), to: table(values) });
      const columns = Object.entries((target as unknown as TableTarget).values);
      return columns.find(([, expression]) => roleOf(expression) === "id")?.[0] ?? null;
    };
    assert.equal(columnOf([{ id: "payload.id" }], { device: "id" }), null);
    assert.equal(columnOf([{ id: "payload.id" }, { id: "id" }], { device: "id" }), null);
    assert.equal(columnOf([{ _id: "payload.id" }], { device: "_id" }), null);
    assert.equal(columnOf([{ id: "payload.id" }], { device: "id", number: "_id" }), "number");
    assert.equal(columnOf([{ id: "id" }], { number: "id" }), "number");
  });
});
