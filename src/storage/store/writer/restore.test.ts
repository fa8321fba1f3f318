import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock, test } from "node:test";
import { crc32 } from "node:zlib";
import { ManualClock, nextTurn, SeededRandom, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { checkpointFile } from "../engine/checkpoint-database.ts";
import { CheckpointHost } from "../engine/checkpoint-host.ts";
import type { DatabaseReader } from "../engine/database.ts";
import { DiskSpace } from "../engine/disk-space.ts";
import { Engine } from "../engine/engine.ts";
import { EntryList } from "../engine/entries.ts";
import { FolderLogFiles, FolderVolume } from "../engine/folder-disk.ts";
import { openSqlite } from "../engine/sqlite.ts";
import { totalsBytesMin } from "../engine/totals.ts";
import { applyEvents } from "../events/apply-events.ts";
import { BodyCounts } from "../events/body-counts.ts";
import { EventLog } from "../events/event-log.ts";
import { KeySpace, numberKey, queuedKey } from "../events/store-keys.ts";
import { createStore } from "../folder/create-store.ts";
import { publicationOf } from "../../../../test/fixtures/store/arbitrary-publication.ts";
import { sequenceGap, type StoredQueue } from "../stored-message.ts";
import { BatchTarget } from "./batch-target.ts";
import { noEntries, scan } from "./restore.ts";
import { StoreWriter } from "./store-writer.ts";
import { recordMarker } from "../../../../test/fixtures/store/handoff-marker.ts";

// Without a thread, the files do not change during a synchronous copy, so a copy is what a kill leaves behind.
mock.method(CheckpointHost.prototype, "startThread", () => Promise.resolve());

const sessions = 300;
const sessionInHandoff = 2;

/** A real store that is large enough for a start from totals, and a random history of its queues. */
class History implements AsyncDisposable {
  readonly random: SeededRandom;
  readonly log = new EventLog(systemClock);
  #folder = testFolder();
  #opened: { readonly engine: Engine; readonly checkpoint: CheckpointHost } | null = null;
  readonly #target = new BatchTarget();
  readonly #sequences = new Map<number, number>();
  readonly #queued: [session: number, sequence: number, body: number][] = [];
  readonly #bodies: number[] = [];

  private constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  static async begin(seed: number): Promise<History> {
    const history = new History(seed);
    const { log } = history;
    await createStore(history.#folder.path);
    await history.#open();
    const padding = new EntryList().put(Buffer.of(KeySpace.record + 1), Buffer.alloc(totalsBytesMin));
    await history.engine.write(padding, "later");
    for (let session = 1; session <= sessions; session++) log.session(session, `client-${session}`, 100);
    recordMarker(log, sessionInHandoff, 1, { old: 0, new: 1, arrivesBehind: 0 });
    for (let message = 0; message < 3000; message++) history.publish(Buffer.from(`message ${message}.`));
    await history.commit();
    await history.checkpoint();
    return history;
  }

  get engine(): Engine {
    return this.#opened?.engine ?? assert.fail();
  }

  publish(payload: Buffer): void {
    const { log, random } = this;
    const expiry = payload.length % 7 === 0 ? 50_000 - this.#bodies.length : -1;
    const fields = { topic: "t", properties: Buffer.alloc(0), retain: false, expiry, publisherId: "p" };
    const publication = publicationOf({ ...fields, qos: 2, payload });
    for (let receivers = 1 + random.below(3); receivers > 0; receivers--) {
      const session = 1 + random.below(random.below(2) === 0 ? 3 : sessions);
      const sequence = (this.#sequences.get(session) ?? 0) + (random.below(200) === 0 ? sequenceGap : 1);
      this.#sequences.set(session, sequence);
      Object.assign(log.entry, { session, sequence, storedBytes: payload.length });
      log.queued(publication);
      this.#queued.push([session, sequence, log.lastBody]);
    }
    this.#bodies.push(log.lastBody);
  }

  async commit(): Promise<void> {
    const segment = this.log.seal();
    applyEvents(segment.bytes, this.#target);
    await this.engine.write(this.#target.batch, "later");
    this.#target.clear();
    this.log.recycle();
  }

  /** Commits random changes, which also leave orphans, unreferenced bodies and missing bodies. */
  async change(): Promise<void> {
    const { log, random } = this;
    if (random.below(5) === 0) log.continueBodiesAfter(log.lastBody + 2 ** 40);
    if (random.below(5) === 0) log.ended(4 + random.below(sessions));
    for (let count = random.below(100); count > 0; count--) {
      this.publish(Buffer.alloc(random.below(30) === 0 ? 20_000 : random.below(300)));
    }
    for (let count = random.below(600); count > 0 && this.#queued.length > 0; count--) {
      const index = [0, -1, random.below(this.#queued.length)][random.below(3)] as number;
      const [session, sequence, body] = this.#queued.splice(index, 1)[0] ?? assert.fail();
      const kind = random.below(20);
      if (kind === 0) this.#target.delete(queuedKey(session, sequence));
      else if (kind === 1) this.#target.delete(numberKey(KeySpace.body, body));
      else if (kind > 5) log.finished(session, sequence, body);
      else {
        log.acknowledged(session, sequence, body);
        this.#queued.push([session, sequence, 0]);
      }
    }
    await this.commit();
  }

  checkpoint(): Promise<void> {
    return this.engine.scrub(0);
  }

  /** Writes a checkpoint, and calls a function when only some of its transactions are committed. */
  async duringCheckpoint(run: () => Promise<void>): Promise<void> {
    await this.engine.settled();
    const { checkpoint } = this.#opened ?? assert.fail();
    const [paused, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const finish = mock.method(checkpoint, "finish", async (firstLog: number) => {
      finish.mock.restore();
      paused.resolve();
      await resumed.promise;
      return checkpoint.finish(firstLog);
    });
    // A size limit makes the transactions small.
    this.engine.limitTo(400_000);
    const written = this.checkpoint();
    await paused.promise;
    this.engine.limitTo(Infinity);
    await run().finally(resumed.resolve);
    await written;
  }

  /** Returns a function that restarts the store as if it were killed now. */
  kill(): () => Promise<void> {
    const copy = testFolder();
    cpSync(this.#folder.path, copy.path, { recursive: true, filter: (file) => !file.endsWith("RESERVE") });
    return async () => {
      await this[Symbol.asyncDispose]();
      this.#folder = copy;
      await this.#open();
    };
  }

  async restart(edit: (checkpointPath: string) => void = () => {}): Promise<void> {
    await this.engine.close();
    edit(join(this.#folder.path, checkpointFile));
    await this.#open();
  }

  /** Compares a start with a scan of all messages. Returns what the start has read. */
  async compare(reader: DatabaseReader = this.engine): Promise<"totals" | "messages"> {
    const fast = await this.#restore(reader);
    const full = await this.#restore({ read: (range) => reader.read(range), getMany: (keys) => reader.getMany(keys) });
    assert.deepEqual(fast.exact, full.exact);
    assert.ok(fast.expiries.every((time, at) => time > 0 && time <= (full.expiries[at] ?? 0)));
    assert.ok(fast.lastBody >= full.lastBody && fast.lastBody <= this.log.lastBody);
    assert.deepEqual(fast.freeBodies, [fast.lastBody, 2 ** 48]);
    return fast.hasReadMessages ? "messages" : "totals";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _ = this.#folder;
    await this.engine.close();
  }

  async #restore(reader: DatabaseReader) {
    const [queues, counts]: [StoredQueue[], BodyCounts] = [[], new BodyCounts()];
    const queue = (found: StoredQueue): void =>
      void queues.push(found.session === sessionInHandoff ? found : { ...found, beforeGap: 0 });
    const found = await scan(reader, { ...noEntries, queue }, counts, () => {});
    const { orphans, unheld, missingBodies, lastSession, lastBody, freeBodies, hasReadMessages } = found;
    const references = this.#bodies.map((body) => counts.referencesTo(body));
    const expiries = queues.map(({ expiresAt }) => expiresAt);
    const sizes = queues.map((each) => ({ ...each, expiresAt: 0 }));
    const exact = { sizes, references, orphans, unheld, missingBodies, lastSession };
    return { exact, expiries, lastBody, freeBodies, hasReadMessages };
  }

  async #open(): Promise<void> {
    const { path } = this.#folder;
    const checkpoint = new CheckpointHost(path, () => {});
    const [files, space] = [new FolderLogFiles(path), new DiskSpace(new FolderVolume(path))];
    this.#opened = { checkpoint, engine: await Engine.open({ files, checkpoint, space, onInterrupted: () => {} }) };
  }
}

function runSql(path: string, sql: string): void {
  using database = openSqlite(path);
  database.exec(sql);
}

/** Deletes the queue of session 1, and rewrites the header as version 0.3 does. */
function deleteWithoutTotals(path: string): void {
  using database = openSqlite(path);
  const deletion = database.prepare("DELETE FROM runs WHERE last >= ? AND last < ?");
  const { content } = database.prepare("SELECT content FROM header").get() as { content: string };
  const header = JSON.parse(content) as { runs: Record<typeof KeySpace.queued, number> };
  header.runs[KeySpace.queued] -= Number(deletion.run(queuedKey(1, 0), queuedKey(2, 0)).changes);
  const text = JSON.stringify(header);
  database.prepare("UPDATE header SET content = ?, checksum = ?").run(text, crc32(text));
}

function corruptMessage(path: string): void {
  const bytes = readFileSync(path);
  for (let at = 0; (at = bytes.indexOf("message 150", at)) >= 0;) bytes[at] = 0;
  writeFileSync(path, bytes);
}

for (let seed = 1; seed <= Number(process.env["TEST_TOTALS_SEEDS"] ?? 2); seed++) {
  test(`a start from totals equals a scan of all messages after random changes and crashes (seed ${seed})`, async () => {
    await using history = await History.begin(seed);
    for (let step = 0; step < 24; step++) {
      await history.change();
      const action = history.random.below(8);
      let restart = action === 0 ? history.kill() : null;
      if (action === 1) await history.restart();
      if (action === 2) await history.checkpoint();
      if (action === 3 || action === 4) {
        await history.duringCheckpoint(async () => {
          await history.change();
          assert.equal(await history.compare(), "totals");
          if (action === 4) restart = history.kill();
        });
      }
      await restart?.();
      assert.equal(await history.compare(), "totals", `step ${step}`);
    }
  });
}

for (const [cause, edit] of Object.entries({
  "an older version has changed a queue": deleteWithoutTotals,
  "a row of totals is corrupt": (path: string) => runSql(path, "UPDATE totals SET content = substr(content, 7)"),
  "a row of totals is lost": (path: string) => runSql(path, "DELETE FROM totals WHERE id < 1000"),
})) {
  test(`a start reads all messages if ${cause}, until a recount has finished`, async () => {
    await using history = await History.begin(1);
    await history.restart(edit);
    let steps = 0;
    for (; (await history.compare()) === "messages"; steps++) {
      await history.kill()();
      assert.ok(await history.engine.recountTotals());
      await history.change();
      await history.checkpoint();
    }
    assert.ok(steps > 1);
  });
}

test("a checkpoint that cannot write its totals succeeds without them", async () => {
  await using history = await History.begin(1);
  const trigger = "CREATE TRIGGER reject BEFORE INSERT ON totals BEGIN SELECT RAISE(ROLLBACK, 'no space'); END";
  await history.restart((path) => runSql(path, trigger));
  await history.change();
  await assert.rejects(history.checkpoint());
  await history.checkpoint();
  await history.restart();
  assert.equal(await history.compare(), "messages");
});

test("a start from totals reads no message, and corruption is reported in the background", async () => {
  await using history = await History.begin(1);
  history.log.unmarked(sessionInHandoff, 1, 1);
  await history.commit();
  await history.restart(corruptMessage);
  const [database, pace] = [history.engine, new ManualClock()];
  const store = { path: "data", database, close: () => database.close() };
  const writer = new StoreWriter(store, { storeBytesMax: 1e12 }, { pace, logger: silentLogger });
  await writer.restore();
  assert.equal(database.isCorrupt, false);
  for (let seconds = 0; seconds < 1000 && !database.isCorrupt; seconds++) {
    pace.advance(1000);
    await nextTurn();
  }
  await writer.close();
  assert.equal(database.isCorrupt, true);
  await history.restart();
  assert.equal(await history.compare(), "messages");
});
