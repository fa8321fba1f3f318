import assert from "node:assert/strict";
import { test } from "node:test";
import { Ajv2020 } from "ajv/dist/2020.js";
import { startTestApi } from "../../../../test/kit/api-under-test.ts";
import { RawClient } from "../../../../test/kit/mod.ts";
import { apiReference } from "./api-reference.ts";
import { eventSchemas } from "./event-schemas.ts";
import { requestExamples, responseExamples } from "./examples.ts";

type Content = Readonly<Record<string, { readonly schema: object; readonly example?: unknown }>>;

interface Operation {
  readonly operationId: string;
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

const { paths, components } = (await apiReference()) as {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: object;
};
const operations = new Map(
  Object.values(paths).flatMap((methods) => Object.values(methods).map((one) => [one.operationId, one] as const)),
);
const ajv = new Ajv2020({ strict: false, validateFormats: false });

function assertValid(schema: object | undefined, value: unknown, name: string): void {
  assert.ok(schema !== undefined, `${name} has no schema`);
  const validate = ajv.compile({ ...schema, components });
  assert.ok(validate(value), `${name}: ${ajv.errorsText(validate.errors)} in ${JSON.stringify(value)}`);
}

function requestSchema(operationId: string): object | undefined {
  return operations.get(operationId)?.requestBody?.content["application/json"]?.schema;
}

test("every example matches the schema of its operation", () => {
  for (const [id, example] of Object.entries(requestExamples)) assertValid(requestSchema(id), example, id);
  for (const [id, example] of Object.entries(responseExamples)) {
    const { 200: ok, 201: created } = operations.get(id)?.responses ?? {};
    assertValid((ok ?? created)?.content?.["application/json"]?.schema, example, id);
  }
});

test("POST /messages is documented with one message and with a list", () => {
  for (const body of [{ topic: "a" }, [{ topic: "a" }]]) assertValid(requestSchema("postMessages"), body, "body");
});

test("list downloads and generated users are documented as CSV", () => {
  assert.ok(operations.get("getClients")?.responses["200"]?.content?.["text/csv"]);
  assert.ok(operations.get("postUsers")?.responses["201"]?.content?.["text/csv"]);
  assert.ok(operations.get("postUsers")?.requestBody?.content["text/csv"]);
});

test("the events of a running broker have exactly the documented fields", async () => {
  await using api = await startTestApi();
  const response = await api.request("/events?kinds=metrics,clients,denied&client=meter");
  const reader = (response.body ?? assert.fail("no body")).pipeThrough(new TextDecoderStream()).getReader();
  const missing = new Set(["metrics", "clients", "trace connected", "trace subscribed", "trace published"]);
  for (const event of ["sent", "unsubscribed", "disconnected"]) missing.add(`trace ${event}`);
  let text = "";
  while (missing.size > 0) {
    // The `clients` watch starts after the response, so repeat the activity until each event has been seen.
    const meter = await RawClient.connected(api.admin, 5, { clientId: "meter" });
    await meter.subscribe("a/#");
    await meter.publishAcked("a/b", "21.5");
    await meter.receive();
    await meter.unsubscribe("a/#");
    await meter.disconnect();
    const { value = assert.fail("the stream ended") } = await reader.read();
    const blocks = (text + value).split("\n\n");
    text = blocks.pop() ?? "";
    for (const [, name = "", json = ""] of blocks.join("\n").matchAll(/^event: (\w+)\ndata: (.*)$/gm)) {
      const data = JSON.parse(json) as { readonly event?: string };
      assertValid({ ...eventSchemas[name], additionalProperties: false }, data, name);
      missing.delete(name === "trace" ? `trace ${data.event}` : name);
    }
  }
  await reader.cancel();
});
