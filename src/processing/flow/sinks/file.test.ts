// The file sink on a file system with the restrictions of Windows, which are injected as errors.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import files, { type FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { describe, it, mock } from "node:test";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { nextTurn } from "../../../foundation/base/mod.ts";
import { batchOf, openWriter } from "../../../../test/contract/flow/system-under-test.ts";

function fail(code: string): Promise<never> {
  return Promise.reject(Object.assign(new Error(code), { code }));
}

/** A directory in which read-only handles cannot be fsynced, and handles for appending cannot truncate. */
class WindowsDirectory implements Disposable {
  readonly path = temporaryFolder("file-sink");
  /** The error of an fsync on a read-only handle. */
  syncError = "EPERM";
  /** The number of appends that store a part of their bytes and then find the disk full. */
  partialWrites = 0;
  readonly #platform = process.platform;

  constructor() {
    const { open } = files;
    mock.method(files, "open", async (path: string, flags: string) => this.#restrict(await open(path, flags), flags));
    syncBuiltinESMExports();
    Object.defineProperty(process, "platform", { value: "win32" });
  }

  #restrict(handle: FileHandle, flags: string): FileHandle {
    if (flags === "r") handle.sync = () => fail(this.syncError);
    if (flags.startsWith("a")) handle.truncate = () => fail("EPERM");
    const append = handle.appendFile.bind(handle);
    handle.appendFile = (bytes: Buffer) =>
      this.partialWrites-- > 0 ? append(bytes.subarray(0, 3)).then(() => fail("ENOSPC")) : append(bytes);
    return handle;
  }

  open(target: object = {}): ReturnType<typeof openWriter> {
    return openWriter("file", { connection: { directory: this.path }, target: { line: "payload", ...target } });
  }

  contents(): string[] {
    const names = readdirSync(this.path).toSorted();
    return names.map((name) => readFileSync(join(this.path, name), "utf8"));
  }

  [Symbol.dispose](): void {
    Object.defineProperty(process, "platform", { value: this.#platform });
    mock.restoreAll();
    syncBuiltinESMExports();
  }
}

describe("the file sink on Windows", { timeout: 20_000 }, () => {
  it("writes and rotates its file", async () => {
    using directory = new WindowsDirectory();
    await using opened = directory.open({ rotate_bytes: 4 });
    await opened.writer.write(batchOf(["1", "2"], 1));
    await opened.writer.write(batchOf(["3"], 3));
    assert.deepEqual([directory.contents(), opened.updates], [["1\n2\n", "3\n"], []]);
  });

  it("removes the partial line of a crash", async () => {
    using directory = new WindowsDirectory();
    writeFileSync(join(directory.path, "test.ndjson"), '1\n{"cut');
    await using opened = directory.open();
    await opened.writer.write(batchOf(["2"], 2));
    assert.deepEqual(directory.contents(), ["1\n2\n"]);
  });

  it("writes each line once after the disk was full", async () => {
    using directory = new WindowsDirectory();
    await using opened = directory.open();
    await opened.writer.write(batchOf(["1"], 1));
    directory.partialWrites = 1;
    await opened.writer.write(batchOf(["2", "3"], 2));
    assert.deepEqual(directory.contents(), ["1\n2\n3\n"]);
  });

  it("replaces the characters that a file name cannot have", async () => {
    using directory = new WindowsDirectory();
    await using opened = directory.open({ name: "line:1?" });
    await opened.writer.write(batchOf(["1"], 1));
    assert.deepEqual(readdirSync(directory.path), ["line_1_.ndjson"]);
  });

  it("writes nothing while the fsync of its directory has an I/O error", async () => {
    using directory = new WindowsDirectory();
    directory.syncError = "EIO";
    await using opened = directory.open();
    const writing = opened.writer.write(batchOf(["1"], 1));
    while (opened.updates.length === 0) await nextTurn();
    assert.deepEqual(directory.contents(), [""]);
    directory.syncError = "EPERM";
    await writing;
    assert.deepEqual(directory.contents(), ["1\n"]);
  });
});
