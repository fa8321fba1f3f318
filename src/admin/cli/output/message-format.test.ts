import assert from "node:assert/strict";
import { it } from "node:test";

import { messageFormat } from "./message-format.ts";

const message = {
  topic: "a/b",
  payload: Buffer.from("h\u00e9"),
  packet: { qos: 1, retain: true, messageId: 7 },
} as const;

it("a message is shown as --format says, and its payload stays as it came", () => {
  const shown = (format: string): string => messageFormat({ format, eol: false })(message).toString();
  assert.equal(shown("%t\\t%p %% %x %X %l %q %r %m\\n"), "a/b\th\u00e9 % 68c3a9 68C3A9 3 1 1 7\n");
  assert.equal(shown("100% of %z \\q"), "100% of %z \\q");
  const bytes = Buffer.from([0xff, 0x00]);
  assert.deepEqual(messageFormat({ eol: false })({ ...message, payload: bytes }), bytes);
});

it("a field has the width that --format asks for, as with mosquitto_sub", () => {
  const shown = (format: string): string => messageFormat({ format, eol: false })(message).toString();
  assert.equal(shown("[%5t] [%-5t] [%2t] [%.2t] [%05t] [%6.1t]"), "[  a/b] [a/b  ] [a/b] [a/] [  a/b] [     a]");
  assert.equal(shown("[%3p] [%-3p] [%05l] [%-05l] [%03m] [%5z]"), "[ h\u00e9] [h\u00e9 ] [00003] [3    ] [007] [%5z]");
});

it("%j is the message as JSON, and %J has its payload as JSON too if it is that", () => {
  const shown = (format: string, payload: string): unknown => {
    const { tst, ...fields } = JSON.parse(
      messageFormat({ format, eol: false })({ ...message, payload: Buffer.from(payload) }).toString(),
    );
    assert.match(tst, /^\d{4}-\d\d-\d\dT/);
    return fields;
  };
  const rest = { topic: "a/b", qos: 1, retain: 1, mid: 7 };
  assert.deepEqual(shown("%j", '{"t":1}'), { ...rest, payloadlen: 7, payload: '{"t":1}' });
  assert.deepEqual(shown("%J", '{"t":1}'), { ...rest, payloadlen: 7, payload: { t: 1 } });
  assert.deepEqual(shown("%J", "on"), { ...rest, payloadlen: 2, payload: "on" });
});
