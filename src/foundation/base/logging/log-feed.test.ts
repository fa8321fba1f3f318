import assert from "node:assert/strict";
import { test } from "node:test";
import { LogFeed } from "./log-feed.ts";
import { silentLogger } from "./log.ts";

test("it sends each line to its listeners, and debug lines only if they are logged", () => {
  const feed = new LogFeed(silentLogger);
  const seen: string[] = [];
  const listening = feed.listen(({ level, message }) => void seen.push(`${level} ${message}`));
  feed.warn("one");
  feed.debug("two");
  listening[Symbol.dispose]();
  feed.warn("three");
  assert.deepEqual(seen, ["warn one"]);
});

test("it keeps the last lines, and info lines do not evict warnings", () => {
  const feed = new LogFeed(silentLogger, { wallTime: () => 7 });
  feed.warn("a disk is full");
  for (let number = 1; number <= 101; number++) feed.info(`line ${number}`);
  feed.debug("not this one");
  const told = feed.latest.map(({ message }) => message);
  assert.deepEqual([told.length, told[0], told[1], told.at(-1)], [101, "a disk is full", "line 2", "line 101"]);
  for (let number = 1; number <= 200; number++) feed.error("again", { topic: "x".repeat(65_535) });
  assert.equal(feed.latest.length, 200);
  assert.deepEqual(feed.latest[0], {
    time: 7,
    level: "error",
    message: "again",
    fields: { topic: `${"x".repeat(500)}…` },
  });
});

test("it shows what a hook gives as plain values, so that it can be sent on", () => {
  const feed = new LogFeed(silentLogger);
  const circular: Record<string, unknown> = {};
  circular["itself"] = circular;
  feed.info("done", { took: 5n, circular, run: () => {}, list: [1, "a"] } as never);
  feed.info("nothing", null as never);
  const [done, nothing] = feed.latest;
  assert.deepEqual([done?.fields["took"], done?.fields["list"], nothing?.fields], ["5", [1, "a"], {}]);
  assert.match(String(done?.fields["circular"]), /^not shown: .*circular/);
  assert.ok(JSON.stringify(structuredClone(feed.latest)).includes('"run":"a function"'));
});
