import assert from "node:assert/strict";
import { test } from "node:test";
import type { Measurement } from "../harness/generator.ts";
import { writeCosts } from "./readme-table.ts";
import type { Result } from "../results.ts";
import { selectWorkloads } from "../harness/select-workloads.ts";
import { summarize, summaryWorkloads } from "./summary.ts";

function resultOf(peer: string, median: Measurement, date = "2026-01-02T00:00:00Z"): Result {
  const machine = { commit: "none", kernel: "6", node: "26", cpu: "test", cores: 2 };
  const run = { workload: "persistent", version: "1", unit: "message", repeat: 3, seconds: 1, ratio: null };
  return { ...machine, ...run, date, peer, median };
}

function figures(...results: readonly Result[]): string | undefined {
  return /saturated \| (.*) \|/.exec(writeCosts(summarize(results), "en"))?.[1];
}

test("the group summary measures every workload that the README shows", () => {
  const [measured, shown] = [selectWorkloads("summary"), summaryWorkloads];
  assert.deepEqual(new Set(measured.map(({ name }) => name)), new Set(shown.map(({ name }) => name)));
});

test("the table marks a peer that is ahead of Akasa, and compares Akasa with that peer", () => {
  const results = Object.entries({ akasa: 3, mosquitto: 20, flashmq: 2 });
  assert.equal(
    figures(...results.map(([peer, cpu_us]) => resultOf(peer, { cpu_us }))),
    "3.00 | 20.0 | **2.00** | 1.50 | - | -",
  );
});

test("the table omits a result with lost messages and a result from an earlier invocation", () => {
  const lossy = resultOf("flashmq", { cpu_us: 1, lost: 1 });
  const earlier = resultOf("mosquitto", { cpu_us: 1 }, "2026-01-01T00:00:00Z");
  assert.equal(figures(resultOf("akasa", { cpu_us: 3 }), lossy, earlier), "**3.00** | - | - | - | - | -");
});

test("a workload with a fixed rate shows the median and p99 latency of Akasa and of the quickest peer", () => {
  const results = Object.entries({ akasa: 90, mosquitto: 70, flashmq: 80 });
  const fixedRate = { cpu_us: 1, offered: 1, latency_p99_us: 200 };
  const shown = figures(...results.map(([peer, latency_p50_us]) => resultOf(peer, { ...fixedRate, latency_p50_us })));
  assert.match(shown ?? "", / 90\.0 \/ 70\.0 \| 200 \/ 200$/);
});

test("the table names the measured version, and each row that has another version", () => {
  const older = { ...resultOf("akasa", { cpu_us: 3 }), version: "0.3.0" };
  const newer = { ...older, workload: "persistent-qos2", version: "0.4.0" };
  assert.match(writeCosts(summarize([older, newer]), "en"), /Akasa: 0\.3\.0; 0\.4\.0 \(`persistent-qos2`\)\n$/);
});
