import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startTestAdmin } from "../../../test/kit/admin-under-test.ts";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { RawClient } from "../../../test/kit/mod.ts";
import { ManualClock, silentLogger } from "../../foundation/base/mod.ts";
import { Telemetry } from "./telemetry.ts";

interface Point {
  readonly attributes: readonly unknown[];
  readonly asDouble?: number;
  readonly count?: string;
  readonly bucketCounts?: readonly string[];
  readonly explicitBounds?: readonly number[];
}
interface Points {
  readonly dataPoints: readonly Point[];
}
interface Sent {
  readonly resourceMetrics: readonly [
    {
      readonly resource: { readonly attributes: readonly unknown[] };
      readonly scopeMetrics: readonly [
        { readonly metrics: readonly { name: string; gauge?: Points; sum?: Points; histogram?: Points }[] },
      ];
    },
  ];
}

describe("Telemetry", () => {
  it("sends all metrics to an OpenTelemetry Collector in each interval", async () => {
    await using admin = await startTestAdmin();
    await RawClient.connected(admin, 5);
    const arrived = Promise.withResolvers<void>();
    await using collector = await startHttpServer(() => {
      arrived.resolve();
      return { body: "{}" };
    });
    const clock = new ManualClock();
    const build = { nodeId: "n7", version: "1.2.3" };
    const url = `${collector.url}v1/metrics`;
    const telemetry = new Telemetry({
      broker: admin.broker,
      build,
      url,
      intervalSeconds: 60,
      logger: silentLogger,
      clock,
    });
    clock.advance(60_000);
    await arrived.promise;
    telemetry.stop();
    const [request] = collector.requests;
    assert.equal(request?.path, "/v1/metrics");
    const { resourceMetrics } = JSON.parse(request.body) as Sent;
    const [{ resource, scopeMetrics }] = resourceMetrics;
    assert.deepEqual(resource.attributes[1], { key: "service.instance.id", value: { stringValue: "n7" } });
    const metrics = new Map(scopeMetrics[0].metrics.map((metric) => [metric.name, metric]));
    assert.equal(metrics.get("akasa_connections")?.gauge?.dataPoints[0]?.asDouble, 1);
    assert.equal(metrics.get("akasa_connections_accepted_total")?.sum?.dataPoints[0]?.asDouble, 1);
    for (const point of metrics.get("akasa_event_loop_delay_seconds")?.histogram?.dataPoints ?? []) {
      const { bucketCounts = [], explicitBounds = [], count } = point;
      assert.equal(bucketCounts.length, explicitBounds.length + 1);
      assert.equal(
        bucketCounts.reduce((sum, one) => sum + Number(one), 0),
        Number(count),
      );
    }
  });
});
