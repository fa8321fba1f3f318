import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { createLineLogger, type LineLoggerOptions } from "./line-logger.ts";

function logged(
  options: Partial<LineLoggerOptions>,
  run: (logger: ReturnType<typeof createLineLogger>) => void,
): string[] {
  const lines: string[] = [];
  run(createLineLogger({ level: "info", format: "text", nodeId: "n1", write: (line) => lines.push(line), ...options }));
  return lines;
}

describe("the log", () => {
  it("in text format has time, level, message and fields in one line", () => {
    const [line] = logged({}, (logger) =>
      logger.warn("port is odd", { port: 1883, name: "mqtt", gone: null, unsaid: undefined }),
    );
    assert.match(line ?? "", /^\d{4}-\d\d-\d\dT[\d:.]+Z WARN  port is odd port=1883 name=mqtt gone=null\n$/);
  });

  it("for collectors is one JSON object a line, with the name of the node", () => {
    const [line] = logged({ format: "json" }, (logger) => logger.info("listening", { port: 1883 }));
    const { time, ...entry } = JSON.parse(line ?? "");
    assert.deepEqual(entry, { level: "info", node: "n1", port: 1883, msg: "listening" });
    assert.ok(Date.parse(time) > 0);
  });

  it("omits entries below its level", () => {
    const lines = logged({ level: "warn" }, (logger) => {
      logger.debug("a");
      logger.info("b");
      logger.warn("c");
      logger.error("d");
    });
    assert.deepEqual(
      lines.map((line) => line.trim().at(-1)),
      ["c", "d"],
    );
  });

  it("puts a value with spaces in quotes", () => {
    const [line] = logged({}, (logger) => logger.info("x", { reason: 'say "no"' }));
    assert.match(line ?? "", /reason="say \\"no\\""\n$/);
  });

  it("lets no client begin a line or speak to the terminal", () => {
    const [line = ""] = logged({}, (logger) =>
      logger.info("x", { clientId: "a\nERROR forged \u001b[31m\u009b31m\u2028\u202e" }),
    );
    assert.equal(line.split("\n").length, 2);
    // oxlint-disable-next-line no-control-regex -- control characters are what is looked for
    assert.doesNotMatch(line.trimEnd(), /[\u0000-\u001f\u007f-\u009f\u2028\u202e]/);
  });

  it("shows whatever a hook gives, and keeps the entry's own fields", () => {
    const circular: Record<string, unknown> = {};
    circular["itself"] = circular;
    const fields = { took: 5n, circular, run: () => {}, err: new TypeError("no"), time: "\u001b[2J", level: "error" };
    const [line = ""] = logged({ format: "json" }, (logger) => logger.info("done", fields as never));
    const entry = JSON.parse(line) as Record<string, unknown>;
    assert.deepEqual([entry["level"], entry["level_"], entry["took"]], ["info", "error", "5"]);
    assert.match(String(entry["time"]), /^\d{4}-/);
    assert.match(String(entry["circular"]), /^not shown: .*circular/);
    assert.match(JSON.stringify(entry["err"]), /"type":"TypeError","message":"no","stack":"TypeError: no/);
    const [text = ""] = logged({}, (logger) => logger.info("done", fields as never));
    assert.match(text, /^\d{4}-\S+ INFO  done took=5 /);
  });
});
