import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import fc from "fast-check";
import { type Clock, silentLogger, systemClock, AkasaError } from "../../foundation/base/mod.ts";
import { DiskStore, LocalJournal } from "../store/mod.ts";
import { noVisitor } from "../../../test/fixtures/store/journal-kind.ts";
import { type ArchiveLine, archiveVersion } from "./archive-line.ts";
import { exportLines } from "./export-lines.ts";
import { exportText } from "./export-text.ts";
import { importLines } from "./import-lines.ts";
import { inspectFolder } from "./inspect-folder.ts";
import type { MessageLine } from "./message-line.ts";
import { makeFolder } from "./open-folder.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { keysIn, setValue } from "../../../test/fixtures/store/stored-entries.ts";

function testFolder(): { readonly path: (name: string) => string } & Disposable {
  const root = temporaryFolder("archive");
  return { path: (name) => join(root, name), [Symbol.dispose]: () => rmSync(root, { recursive: true, force: true }) };
}

const head: ArchiveLine = { kind: "akasa-export", version: archiveVersion };

function session(clientId: string): ArchiveLine {
  return {
    kind: "session",
    clientId,
    expirySeconds: 100,
    offlineSince: 1_700_000_000_000,
    sentTo: 0,
    receiveMaximum: 5,
  };
}

function message(topic: string, change: Partial<MessageLine> = {}): MessageLine {
  return {
    topic,
    qos: 1,
    retain: false,
    payload: Buffer.from("payload").toString("base64"),
    properties: {},
    expirySeconds: null,
    arrived: 1_700_000_000_000,
    publisher: "p",
    ...change,
  };
}

function place(clientId: string, sequence: number): Extract<ArchiveLine, { kind: "queued" }>["places"][number] {
  return { clientId, sequence, qos: 1, retain: false, identifiers: [], shared: "" };
}

const end: ArchiveLine = { kind: "end" };

/** The lines as texts, and behind them the end. */
async function* texts(lines: readonly (ArchiveLine | string)[]): AsyncGenerator<string> {
  for (const line of [...lines, end])
    yield await Promise.resolve(typeof line === "string" ? line : JSON.stringify(line));
}

async function exported(path: string): Promise<ArchiveLine[]> {
  const lines: ArchiveLine[] = [];
  for await (const line of exportLines(path)) lines.push(JSON.parse(line) as ArchiveLine);
  assert.deepEqual(lines.pop(), end);
  return lines;
}

const everything: readonly ArchiveLine[] = [
  head,
  session("a"),
  session("b"),
  { kind: "subscription", clientId: "a", filter: "$share/g/x/#", options: 0x2d, identifier: 7, isAssigned: true },
  { kind: "subscription", clientId: "b", filter: "s/#", options: 2, identifier: 0, isReplaying: true },
  { kind: "replay", clientId: "b", position: "\0after\0s/#\0s/1" },
  { kind: "will", clientId: "b", delaySeconds: 9, message: message("gone", { qos: 2, retain: true }) },
  { kind: "received", clientId: "a", packetId: 65_535 },
  {
    kind: "retained",
    message: message("kept", {
      properties: {
        payloadFormatIndicator: 1,
        contentType: "text",
        responseTopic: "r",
        userProperties: [
          ["n", "1"],
          ["n", "2"],
        ],
        correlationData: Buffer.from([0, 255]).toString("base64"),
      },
      expirySeconds: 4_000_000_000,
    }),
  },
  { kind: "queued", message: null, places: [{ ...place("a", 1), qos: 2 }] },
  {
    kind: "queued",
    message: message("one"),
    places: [{ ...place("a", 3), identifiers: [1, 2], shared: "$share/g/x/#" }],
  },
  { kind: "queued", message: message("all"), places: [place("a", 2), { ...place("b", 1), retain: true }] },
  { kind: "delayed", due: 1_700_000_100_000, message: message("later", { qos: 2, expirySeconds: 500 }) },
  { kind: "delayed", due: 0, message: message("later", { retain: true }) },
];

const sorted = (lines: readonly ArchiveLine[]): string[] => lines.map((line) => JSON.stringify(line)).toSorted();

const failsWith = (code: string, text: RegExp) => (error: unknown) =>
  error instanceof AkasaError && error.code === code && text.test(error.message);

describe("export and import", () => {
  it("keep the numbers of a flow's queued messages, and skip the numbers that it may have used since", async () => {
    using folder = testFolder();
    const queued: ArchiveLine = { kind: "queued", message: message("one"), places: [place("$flow/f", 7)] };
    await importLines(folder.path("data"), texts([head, session("$flow/f"), queued]));
    const lines = await exported(folder.path("data"));
    assert.ok(lines.some((line) => line.kind === "session" && line.sentTo >= 2 ** 34));
    assert.deepEqual(lines.at(-1), queued);
  });

  it("bring back everything that belongs to a session, and what is retained", async () => {
    using folder = testFolder();
    const counts = await importLines(folder.path("one"), texts(everything));
    assert.deepEqual(counts, {
      sessions: 2,
      subscriptions: 2,
      queuedMessages: 4,
      retainedMessages: 1,
      delayedMessages: 2,
      streams: 0,
      streamMessages: 0,
      queues: 0,
      queueMessages: 0,
      deadLetters: 0,
    });
    assert.deepEqual(sorted(await exported(folder.path("one"))), sorted(everything));
  });

  it("take times that a broker recorded, whose clock counts parts of milliseconds", async () => {
    using folder = testFolder();
    await importLines(folder.path("one"), texts(everything));
    const at = systemClock.wallTime();
    let now = 0;
    const clock: Clock = { ...systemClock, wallTime: () => at, now: () => (now += 0.001) };
    const broker = new LocalJournal(
      await DiskStore.open(folder.path("one")),
      { storeBytesMax: 1e12 },
      { clock, pace: systemClock, logger: silentLogger },
    );
    await broker.restore(noVisitor);
    await broker.close();
    await importLines(folder.path("two"), exportLines(folder.path("one")));
    assert.deepEqual(sorted(await exported(folder.path("two"))), sorted(everything));
  });

  it("omit a session that ended with the process, but keep the client's next session", async () => {
    using folder = testFolder();
    const journal = await makeFolder(folder.path("one"));
    for (const expirySeconds of [0, 100]) {
      const number = journal.log.nextSession();
      journal.log.session(number, "a", expirySeconds);
      journal.log.subscribed(number, `left/${expirySeconds}`, 1, 0);
    }
    await journal.close();
    await importLines(folder.path("two"), exportLines(folder.path("one")));
    const { sessions } = await inspectFolder(folder.path("two"));
    assert.deepEqual(
      sessions.map(({ clientId, subscriptions }) => [clientId, subscriptions]),
      [["a", 1]],
    );
  });

  it("omit a message whose body the store has lost, and report it", async () => {
    using folder = testFolder();
    await importLines(folder.path("one"), texts(everything));
    const store = await DiskStore.open(folder.path("one"));
    const [body = assert.fail("no body")] = await keysIn(store.database, { gte: Buffer.of(7), lt: Buffer.of(8) });
    await setValue(store.database, body, null);
    await store.close();
    let lost = 0;
    const lines: string[] = [];
    const reports = { onLost: (messages: number) => void (lost += messages) };
    for await (const line of exportLines(folder.path("one"), reports)) lines.push(line);
    assert.equal(lost, 2);
    const left = everything.filter((line) => line.kind !== "queued" || line.places.length < 2);
    assert.deepEqual(lines.slice(0, -1).toSorted(), sorted(left));
  });

  it("keep a message once that waits for many sessions", async () => {
    using folder = testFolder();
    const clients = Array.from({ length: 200 }, (_, index) => `c${index}`);
    const large = message("large", { payload: Buffer.alloc(100_000, "x").toString("base64") });
    const lines = [head, ...clients.map(session)];
    await importLines(
      folder.path("one"),
      texts([...lines, { kind: "queued", message: large, places: clients.map((client) => place(client, 1)) }]),
    );
    const { storeBytes, sessions } = await inspectFolder(folder.path("one"));
    assert.equal(sessions.length, 200);
    assert.ok(storeBytes < 2_000_000, `${storeBytes} bytes on the disk`);
    const again = (await exported(folder.path("one"))).filter(({ kind }) => kind === "queued");
    assert.equal(again.length, 1);
  });

  it("of any messages give the same lines again", async () => {
    const payload = fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes).toString("base64"));
    const topic = fc.string({ minLength: 1, maxLength: 20, unit: "grapheme" }).filter((text) => /^[^+#]+$/.test(text));
    const any = fc.record({
      payload,
      topic: topic.filter((text) => text.isWellFormed() && !/\p{Cc}/u.test(text)),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(any, { maxLength: 20 }), async (messages) => {
        using folder = testFolder();
        const queued = messages.map((change, index): ArchiveLine => {
          return { kind: "queued", message: message("t", change), places: [place("a", index + 1)] };
        });
        await importLines(folder.path("one"), texts([head, session("a"), ...queued]));
        await importLines(folder.path("two"), exportLines(folder.path("one")));
        assert.deepEqual(await exported(folder.path("two")), [head, session("a"), ...queued]);
      }),
      { seed: 1, numRuns: 15 },
    );
  });

  const wrong: readonly (readonly [what: string, lines: readonly (ArchiveLine | string)[], text: RegExp])[] = [
    ["no head but an end", [], /^line 1: .*header line/],
    ["no head", [session("a")], /^line 1: .*header line/],
    ["a head of a later version", [{ kind: "akasa-export", version: 99 }], /^line 1: .*version 99/],
    ["no JSON", [head, "{"], /^line 2: /],
    ["an unknown kind", [head, `{"kind":"x"}`], /^line 2: .*"kind" is one of/],
    ["a field too many", [head, JSON.stringify({ ...session("a"), more: 1 })], /^line 2: invalid session line/],
    ["a session twice", [head, session("a"), session("a")], /^line 3: duplicate session "a"/],
    ["an unknown session", [head, { kind: "received", clientId: "z", packetId: 1 }], /^line 2: .*session line for "z"/],
    ["a wildcard in a topic", [head, { kind: "retained", message: message("a/#") }], /^line 2: .*topic name/],
  ];
  for (const [what, lines, text] of wrong) {
    it(`refuse ${what} and name the line`, async () => {
      using folder = testFolder();
      await assert.rejects(importLines(folder.path("one"), texts(lines)), failsWith("file_malformed", text));
    });
  }

  it("read text as editors save it, and split it only at real line ends", async () => {
    const lines = [head, session("a\u2028b"), end].map((line) => JSON.stringify(line));
    const text = `\uFEFF${lines.join("\r\n")}`;
    for (const encoding of ["utf8", "utf16le"] as const) {
      const bytes = Buffer.from(text, encoding);
      // In the middle of a character, too.
      const pieces = [bytes.subarray(0, 7), bytes.subarray(7, -3), bytes.subarray(-3)];
      assert.deepEqual(await Readable.from(exportText(Readable.from(pieces))).toArray(), lines);
    }
  });

  it("refuse a file that has no lines before all of it is in memory", async () => {
    using folder = testFolder();
    const nonsense = exportText(Readable.from([Buffer.alloc(600, "x"), Buffer.alloc(600, "x")]));
    await assert.rejects(
      importLines(folder.path("one"), nonsense),
      failsWith("file_malformed", /^line 1: too long for an export line/),
    );
    assert.equal(existsSync(folder.path("one")), false);
  });

  it("reject a line of endless brackets immediately, but accept brackets in a name", async () => {
    using folder = testFolder();
    for (const endless of ["[", '{"a":']) {
      await assert.rejects(
        importLines(folder.path("one"), texts([head, endless.repeat(1_000_000)])),
        failsWith("file_malformed", /^line 2: lists or objects are nested more deeply/),
      );
    }
    const name = `${"[".repeat(20)}\\"${"{".repeat(20)}\\`;
    assert.equal((await importLines(folder.path("two"), texts([head, session(name)]))).sessions, 1);
  });

  it("of an export that was cut off leave nothing that a broker could start on", async () => {
    using folder = testFolder();
    const path = folder.path("one");
    const cut = [head, session("a")].map((line) => JSON.stringify(line));
    await assert.rejects(importLines(path, Readable.from(cut)), failsWith("file_malformed", /^line 3: .*truncated/));
    await assert.rejects(importLines(path, Readable.from([])), failsWith("file_malformed", /^line 1: .*header line/));
    assert.equal(existsSync(path), false);
    await importLines(path, texts(everything));
    assert.deepEqual(sorted(await exported(path)), sorted(everything));
  });

  it("never mix with data that is there", async () => {
    using folder = testFolder();
    await importLines(folder.path("one"), texts(everything));
    await assert.rejects(
      importLines(folder.path("one"), texts(everything)),
      failsWith("usage", /is a data folder already/),
    );
    assert.deepEqual(sorted(await exported(folder.path("one"))), sorted(everything));
  });
});

describe("looking into a data folder", () => {
  it("reports sessions, their queues and retained messages", async () => {
    using folder = testFolder();
    await importLines(folder.path("one"), texts(everything));
    const { sessions, retainedMessages, retainedBytes, storeBytes } = await inspectFolder(folder.path("one"));
    assert.deepEqual(
      sessions.map(({ queuedBytes, ...others }) => [others, queuedBytes > 0]),
      [
        [
          {
            clientId: "a",
            expirySeconds: 100,
            offlineSince: 1_700_000_000_000,
            subscriptions: 1,
            queuedMessages: 3,
            unreleased: 1,
            hasWill: false,
          },
          true,
        ],
        [
          {
            clientId: "b",
            expirySeconds: 100,
            offlineSince: 1_700_000_000_000,
            subscriptions: 1,
            queuedMessages: 1,
            unreleased: 0,
            hasWill: true,
          },
          true,
        ],
      ],
    );
    assert.ok(retainedMessages === 1 && retainedBytes > 0 && storeBytes > 0);
  });

  it("makes no folder if there is none, and says so", async () => {
    using folder = testFolder();
    await assert.rejects(inspectFolder(folder.path("none")), failsWith("file_missing", /not an Akasa data folder/));
    await assert.rejects(inspectFolder(folder.path("none")), failsWith("file_missing", /not an Akasa data folder/));
  });

  it("says that a broker uses the folder", async () => {
    using folder = testFolder();
    const journal = await makeFolder(folder.path("one"));
    try {
      await assert.rejects(inspectFolder(folder.path("one")), failsWith("store_locked", /./));
    } finally {
      await journal.close();
    }
  });
});

it("an import keeps the managed files of its directory, whether it fails or succeeds", async () => {
  using folder = testFolder();
  mkdirSync(folder.path("data/managed"), { recursive: true });
  writeFileSync(folder.path("data/managed/passwords"), "users");
  const lines = [head, session("a"), { kind: "end" }].map((line) => JSON.stringify(line));
  await assert.rejects(importLines(folder.path("data"), Readable.from(lines.slice(0, -1))), { code: "file_malformed" });
  assert.equal((await importLines(folder.path("data"), Readable.from(lines))).sessions, 1);
  assert.equal(readFileSync(folder.path("data/managed/passwords"), "utf8"), "users");
});
