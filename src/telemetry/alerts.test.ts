import assert from "node:assert/strict";
import { it } from "node:test";
import { AlertDetector } from "./alerts.ts";

const start = 1_700_000_000_000;
const drops = (reason: string): string => `akasa_messages_dropped_total{reason="${reason}"}`;

it("messages that are dropped by design raise no alert", () => {
  const detector = new AlertDetector();
  detector.record(
    start,
    Object.fromEntries(["denied", "hook", "expired", "session_ended"].map((one) => [drops(one), 9])),
  );
  assert.deepEqual(detector.alerts, []);
});

it("lost messages raise an alert until a minute after the last loss", () => {
  const detector = new AlertDetector();
  detector.record(start, { [drops("queue_full")]: 2 });
  detector.record(start + 50_000, { [drops("queue_full")]: 5 });
  detector.record(start + 100_000, { [drops("queue_full")]: 5 });
  assert.deepEqual(detector.alerts, [{ kind: "messagesDropped", subject: "queue_full", since: start, count: 5 }]);
  detector.record(start + 110_000, { [drops("queue_full")]: 5 });
  assert.deepEqual(detector.alerts, []);
});

it("a condition keeps its start time however long it lasts, and ends with the first good sample", () => {
  const detector = new AlertDetector();
  const late = 'akasa_shard_loop_delay_max_seconds{shard="0"}';
  for (let seconds = 0; seconds < 1000; seconds += 10) detector.record(start + seconds * 1000, { [late]: 1 });
  assert.deepEqual(detector.alerts, [{ kind: "eventLoopLate", subject: "", since: start }]);
  detector.record(start + 1_000_000, { [late]: 0 });
  assert.deepEqual(detector.alerts, []);
});

it("an alert names its flow or node", () => {
  const detector = new AlertDetector();
  detector.record(start, {
    'akasa_flow_state{flow="a",state="running"}': 1,
    'akasa_flow_state{flow="a",state="retrying"}': 0,
    'akasa_flow_state{flow="b",state="retrying"}': 1,
    'akasa_cluster_node_running{node="mqtt-2"}': 0,
    akasa_cluster_has_leader: 1,
  });
  assert.deepEqual(
    detector.alerts.map(({ kind, subject }) => `${kind} ${subject}`),
    ["nodeDown mqtt-2", "flowRetrying b"],
  );
});

it("a broker without a cluster needs no leader", () => {
  const detector = new AlertDetector();
  detector.record(start, { akasa_cluster_has_leader: 0 });
  assert.deepEqual(detector.alerts, []);
});
