import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { startTestAdmin } from "../../../test/kit/admin-under-test.ts";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { prop, RawClient, temporaryFolder } from "../../../test/kit/mod.ts";
import { ManualClock, silentLogger } from "../../foundation/base/mod.ts";
import { TraceExport } from "./trace-export.ts";

interface SentSpan {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly { readonly key: string; readonly value: Readonly<Record<string, string>> }[];
}
interface Sent {
  readonly resourceSpans: readonly [{ readonly scopeSpans: readonly [{ readonly spans: readonly SentSpan[] }] }];
}

const trace = "0af7651916cd43dd8448eb211c80319c";
const parent = "b7ad6b7169203331";

describe("traces", () => {
  it("are exported to a Collector for messages that their publisher has sampled, and for no others", async () => {
    const flows_dir = temporaryFolder("traces");
    mkdirSync(join(flows_dir, "connections"));
    writeFileSync(join(flows_dir, "connections/archive.yaml"), "file: { directory: out }\n");
    writeFileSync(join(flows_dir, "readings.yaml"), 'from: ["r"]\nto: { connection: archive, line: text }\n');
    await using admin = await startTestAdmin({ flows_dir });
    await using collector = await startHttpServer(() => ({ body: "{}" }));
    const clock = new ManualClock();
    const url = `${collector.url}v1/traces`;
    const build = { nodeId: "n7", version: "1.2.3" };
    const traces = new TraceExport({ broker: admin.broker, build, url, logger: silentLogger, clock });
    // Messages are traced from the first question on.
    await admin.broker.call("spans", null);
    const reader = await RawClient.connected(admin, 5, { clientId: "reader" });
    await reader.subscribe("r");
    const publisher = await RawClient.connected(admin, 5, { clientId: "meter" });
    const contexts = [`00-${"1".repeat(32)}-${parent}-00`, "none", `00-${trace}-${parent}-01`];
    for (const context of contexts) {
      const properties = [[prop.userProperty, ["traceparent", context]]] as const;
      await publisher.publishAcked("r", "21.5", { properties });
      // The standard has it go on as it came.
      assert.deepEqual((await reader.receive()).properties, properties);
    }
    const spans = new Map<string, SentSpan>();
    while (spans.size < 4) {
      clock.advance(1000);
      await turn();
      for (const { path, body } of collector.requests) {
        assert.equal(path, "/v1/traces");
        const { resourceSpans } = JSON.parse(body) as Sent;
        for (const span of resourceSpans[0].scopeSpans[0].spans) spans.set(span.name, span);
      }
    }
    traces.stop();
    assert.deepEqual([...spans.keys()].toSorted(), [
      "deliver message",
      "flow readings",
      "receive message",
      "route message",
    ]);
    const received = spans.get("receive message");
    for (const { name, traceId, parentSpanId, startTimeUnixNano, endTimeUnixNano } of spans.values()) {
      assert.deepEqual([traceId, parentSpanId], [trace, name === "route message" ? received?.spanId : parent], name);
      assert.ok(BigInt(startTimeUnixNano) <= BigInt(endTimeUnixNano), name);
    }
    const delivered = spans.get("deliver message")?.attributes.find(({ key }) => key === "messaging.client.id");
    assert.equal(delivered?.value["stringValue"], "reader");
  });

  it("are bounded: spans that are not fetched are counted and dropped", async () => {
    await using admin = await startTestAdmin();
    await admin.broker.call("spans", null);
    const publisher = await RawClient.connected(admin, 5);
    const properties = [[prop.userProperty, ["traceparent", `00-${trace}-${parent}-01`]]] as const;
    for (let count = 0; count < 1030; count++) publisher.publish("nobody", "x", { properties });
    await publisher.ping();
    const { spans, missed } = await admin.broker.call("spans", null);
    assert.deepEqual([spans.length, missed], [2048, 12]);
    assert.equal(await admin.metric("akasa_limits_reached_total", { limit: "trace_spans" }), 12);
  });

  it("have the beginning of a long topic: it would come again for each subscriber", async () => {
    await using admin = await startTestAdmin();
    await admin.broker.call("spans", null);
    const publisher = await RawClient.connected(admin, 5);
    const properties = [[prop.userProperty, ["traceparent", `00-${trace}-${parent}-01`]]] as const;
    await publisher.publishAcked("x".repeat(65_535), "x", { properties });
    const { spans } = await admin.broker.call("spans", null);
    assert.deepEqual(
      spans.map(({ name, topic }) => [name, topic]),
      ["receive", "route"].map((name) => [name, "x".repeat(256)]),
    );
  });
});
