import { eventSchemas } from "./event-schemas.ts";
import { requestExamples, responseExamples } from "./examples.ts";

// Adds what the route schemas cannot express to the generated OpenAPI document.

type Content = Record<string, { schema: object; example?: unknown }>;

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly schema: { readonly enum?: readonly unknown[] } }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Record<string, { description: string; content?: Content }>;
}

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Record<string, object> };
}

/** Returns a copy of the generated document with CSV bodies, event schemas and examples. */
export function completeDocument(generated: object): object {
  const document = JSON.parse(JSON.stringify(generated)) as Document;
  for (const [name, schema] of Object.entries(eventSchemas))
    document.components.schemas[eventSchemaName(name)] = schema;
  for (const operation of Object.values(document.paths).flatMap((methods) => Object.values(methods))) {
    if (operation.operationId === "getEvents") describeEvents(operation);
    if (operation.operationId === "postMessages") allowSingleMessage(operation);
    describeCsv(operation);
    addExamples(operation);
  }
  return document;
}

function eventSchemaName(event: string): string {
  return `${event.charAt(0).toUpperCase()}${event.slice(1)}Event`;
}

function reference(name: string): { readonly $ref: string } {
  return { $ref: `#/components/schemas/${name}` };
}

function describeEvents({ responses }: Operation): void {
  const events = Object.keys(eventSchemas).map((name) => ({
    type: "object",
    required: ["event", "data"],
    properties: { event: { type: "string", enum: [name] }, data: reference(eventSchemaName(name)) },
  }));
  const data = { time: "2026-01-15T09:30:00.000Z", clientId: "panel", reason: "queue_full", count: 1, topic: "a/b" };
  responses["200"] = {
    description: "An endless stream. The schema describes one event; its `data` is one line of JSON.",
    content: {
      "text/event-stream": { schema: { oneOf: events }, example: `event: dropped\ndata: ${JSON.stringify(data)}\n\n` },
    },
  };
}

/** The route wraps a single message in an array before validation, so its schema has only the array. */
function allowSingleMessage({ requestBody }: Operation): void {
  const json = requestBody?.content["application/json"];
  if (json !== undefined) json.schema = { anyOf: [json.schema, reference("Message")] };
}

function describeCsv({ operationId, parameters = [], requestBody, responses }: Operation): void {
  const parameter = parameters.find(({ schema }) => schema.enum?.includes("csv"));
  const content = successOf(responses);
  if (parameter !== undefined && content !== undefined) {
    const description = `With \`${parameter.name}=csv\`: UTF-8, a header row, then one row per item.`;
    content["text/csv"] = { schema: { type: "string", description } };
  }
  if (operationId === "postUsers" && requestBody !== undefined) {
    const schema = { type: "string", description: "One name per line, or a table with the header `user_name,tenant`." };
    requestBody.content["text/csv"] = { schema, example: "user_name,tenant\nmeter-1,acme\nmeter-2,acme\n" };
  }
}

function addExamples({ operationId, requestBody, responses }: Operation): void {
  const request = requestBody?.content["application/json"];
  if (request !== undefined && operationId in requestExamples) request.example = requestExamples[operationId];
  const response = successOf(responses)?.["application/json"];
  if (response !== undefined && operationId in responseExamples) response.example = responseExamples[operationId];
}

function successOf(responses: Operation["responses"]): Content | undefined {
  return (responses["200"] ?? responses["201"])?.content;
}
