// The explorer's logic that needs no browser: recording, fields, plots and the export.
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileNameOf, historyCsv } from "../../../dashboard/pages/topics/history-export.ts";
import { type Message, pointsOf } from "../../../dashboard/pages/topics/message-content.ts";
import { fieldName, jsonLinesOf, plotValueOf } from "../../../dashboard/pages/topics/payload.ts";
import { formatPlots, parsePlots } from "../../../dashboard/pages/topics/plot-list.ts";
import { type TopicHistory, TopicRecording } from "../../../dashboard/pages/topics/topic-recording.ts";

type Detail = Awaited<ReturnType<ConstructorParameters<typeof TopicRecording>[0]>>;

function message(id: number, payload: string, more: Partial<Message> = {}): Message {
  const content = { payload, encoding: "text", payloadBytes: payload.length, truncated: false } as const;
  const time = new Date(id * 10_000).toISOString();
  return { id, position: id, time, qos: 0, retain: false, publisherId: "p", properties: {}, ...content, ...more };
}

/** What a broker's index has of one topic. */
interface Index {
  readonly since: string;
  readonly messages: readonly Message[];
  readonly retained?: Message;
}

/** Reads each state of a broker once, and returns the last history. */
async function recorded(...states: readonly Index[]): Promise<TopicHistory> {
  let index: Index = { since: "", messages: [] };
  const recording = new TopicRecording(async (after) => {
    const { since, messages, retained = null } = index;
    const level = messages.length > 0 || retained !== null ? { isTopic: true, isRetained: retained !== null } : null;
    const fresh = messages.filter(({ id }) => id > (after ?? 0));
    const next = Math.max(after ?? 0, ...fresh.map(({ id }) => id));
    return {
      level,
      messages: fresh,
      retained: after === null ? retained : null,
      next,
      status: { since },
    } as unknown as Detail;
  });
  for (index of states) await recording.read();
  return recording.read();
}

function summaryOf({ messages, last }: TopicHistory): string {
  const gapOf = ({ gapBefore: gap }: Message) =>
    gap === undefined ? "" : gap.kind === "skipped" ? `(${gap.count}) ` : "(?) ";
  return `${messages.map((each) => gapOf(each) + each.payload).join(" ")}: ${last}`;
}

test("messages that the broker has not kept are counted as a gap", async () => {
  const history = await recorded(
    { since: "1", messages: [message(1, "a")] },
    { since: "1", messages: [message(5, "b"), message(6, "c")] },
  );
  assert.equal(summaryOf(history), "a (3) b c: current");
});

test("a new index keeps the history, whose last value is not current until a message arrives", async () => {
  const states = [
    { since: "1", messages: [message(9, "a")] },
    { since: "2", messages: [] },
  ];
  assert.equal(summaryOf(await recorded(...states)), "a: interrupted");
  assert.equal(summaryOf(await recorded(...states, { since: "2", messages: [message(1, "b")] })), "a (?) b: current");
});

test("a retained message is read again after an interruption, and recorded once", async () => {
  const [old, changed] = [message(1, "a", { id: 0, retain: true }), message(2, "b", { id: 0, retain: true })];
  const first = { since: "1", messages: [], retained: old };
  assert.equal(summaryOf(await recorded(first, { ...first, since: "2" })), "a: interrupted");
  assert.equal(summaryOf(await recorded(first, { since: "2", messages: [], retained: changed })), "a (?) b: current");
});

test("a deleted retained message stays in the history, and is not current", async () => {
  const retained = message(1, "a", { retain: true });
  assert.equal(
    summaryOf(await recorded({ since: "1", messages: [retained], retained }, { since: "1", messages: [] })),
    "a: removed",
  );
});

test("list elements are identified by their name or alias, and otherwise by position", () => {
  const text = '{"m":[{"v":1,"name":"a/b"},{"alias":7,"v":2},{"name":"a/b","v":3},{"n":4,"v":4},[{"n":"t","v":5}]]}';
  const paths = jsonLinesOf(text)
    ?.filter(({ key }) => key === '"v"')
    .map(({ path }) => fieldName(path ?? ""));
  assert.deepEqual(paths, ["m[a/b].v", "m[7].v", "m[a/b]#2.v", "m.3.v", "m.4[t].v"]);
});

test("booleans and the words of a switch are plotted as 0 and 1", () => {
  const tokens = ["true", "false", '"ON"', "off\r\n", "Open", "null", '"constructor"', "only"];
  assert.deepEqual(tokens.map(plotValueOf), [1, 0, 1, 0, 1, null, null, null]);
});

test("a plot is interrupted at a gap, also if the next message lacks the field", () => {
  const messages = [
    message(1, "1"),
    message(2, "x", { gapBefore: { kind: "interrupted" } }),
    message(3, "3"),
    message(4, "x"),
    message(5, "5"),
  ];
  assert.deepEqual(
    pointsOf(messages, ".").map(({ value }) => value),
    [1, null, 3, 5],
  );
});

test("the plots of a link are limited, and a link with one field or with garbage still opens", () => {
  const plots = Array.from({ length: 9 }, (_, at) => ({ topic: `a,"${at}`, decode: "cbor", path: "/x" }));
  assert.deepEqual(parsePlots(formatPlots(plots), null), plots.slice(-6));
  assert.deepEqual(parsePlots("/x", { topic: "t", decode: "" }), [{ topic: "t", decode: "", path: "/x" }]);
  for (const garbage of ['[["a"', "[1,null,[2,3]]"]) assert.deepEqual(parsePlots(garbage, null), []);
});

test("an export has one record per message, and no cell that a spreadsheet evaluates", () => {
  const messages = [
    message(1, "-1+cmd", { publisherId: "@p" }),
    message(2, 'a;=b,"c"\nd', { gapBefore: { kind: "skipped", count: 2 } }),
    message(3, "\u0000\u0001"),
  ];
  assert.deepEqual(historyCsv("=t", messages).split("\r\n").slice(1), [
    "1970-01-01T00:00:10.000Z,'=t,'-1+cmd,text,6,false,,0,false,'@p,0",
    `1970-01-01T00:00:20.000Z,'=t,"a;'=b,""c""\nd",text,10,false,,0,false,p,2`,
    "1970-01-01T00:00:30.000Z,'=t,AAE=,base64,2,false,,0,false,p,0",
    "",
  ]);
  assert.equal(fileNameOf("../$SYS/温度:1", "csv"), "SYS_温度_1.csv");
});
