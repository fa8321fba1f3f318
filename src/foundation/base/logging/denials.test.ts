import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../time/clock.ts";
import { type Denial, Denials } from "./denials.ts";
import { type LogFields, silentLogger } from "./log.ts";

const denial: Denial = {
  action: "connect",
  clientId: "c",
  address: "192.0.2.7:1",
  listener: "mqtt",
  reason: "wrong password",
  reasonCode: 0x86,
};

test("denials fill no disk: a minute of a thousand per second takes fewer than 100 lines, and none is forgotten", () => {
  const clock = new ManualClock();
  const lines: [string, LogFields | undefined][] = [];
  const info = (message: string, fields?: LogFields): void => void lines.push([message, fields]);
  const denials = new Denials({ ...silentLogger, info }, () => clock.now());
  for (let millisecond = 0; millisecond < 60_000; millisecond++) {
    denials.report("client refused", () => denial);
    clock.advance(1);
  }
  clock.advance(5000);
  denials.flush();
  assert.ok(lines.length > 20 && lines.length < 100, `${lines.length} lines`);
  const told = lines.reduce(
    (sum, [message, fields]) => sum + (message === "client refused" ? 1 : Number(fields?.["count"])),
    0,
  );
  assert.equal(told, 60_000);
});

test("an observer is notified of every denial", () => {
  let count = 0;
  const observe = (told: Denial): void => void (told === denial && count++);
  const denials = new Denials(
    silentLogger,
    () => 0,
    () => observe,
  );
  for (let index = 0; index < 100; index++) denials.report("client refused", () => denial);
  assert.equal(count, 100);
});

test("a burst of connects is rate-limited and counted, and hides no refusal", () => {
  const lines: unknown[] = [];
  let now = 0;
  const denials = new Denials(
    { ...silentLogger, info: (message, fields) => lines.push(fields?.["count"] ?? message) },
    () => now,
  );
  for (let index = 0; index < 1000; index++)
    denials.logConnection("client connected", { logsConnections: true }, () => ({}));
  denials.report("client refused", () => denial);
  now = 1000;
  denials.flush();
  assert.deepEqual(lines.slice(199), ["client connected", "client refused", 800]);
});
