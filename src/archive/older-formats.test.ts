import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { DiskStore, formatVersion } from "../store/mod.ts";
import { exportLines } from "./export-lines.ts";

interface Recorded {
  /** The files of a data folder that an earlier release wrote, in Base64. */
  readonly files: readonly { readonly file: string; readonly content: string }[];
  /** What its own `akasa export` made of them. */
  readonly lines: readonly unknown[];
}

function recorded(format: number): Recorded {
  const text = readFileSync(join(import.meta.dirname, `format-${format}.ndjson`), "utf8").trimEnd();
  const entries = text
    .split("\n")
    .map((line) => JSON.parse(line) as { file?: string; content?: string; line?: unknown });
  const files = entries.flatMap(({ file, content }) => (file === undefined ? [] : [{ file, content: content ?? "" }]));
  return { files, lines: entries.flatMap(({ line }) => (line === undefined ? [] : [line])) };
}

for (const format of [1, 2]) {
  describe(`a data folder of format ${format}`, () => {
    it("opens with everything that the version that wrote it found in it, once and again", async () => {
      const folder = temporaryFolder(`format-${format}`);
      const { files, lines } = recorded(format);
      for (const { file, content } of files) {
        mkdirSync(dirname(join(folder, file)), { recursive: true });
        writeFileSync(join(folder, file), Buffer.from(content, "base64"));
      }
      for (let times = 0; times < 2; times++) {
        const found: unknown[] = [];
        for await (const line of exportLines(folder)) found.push(JSON.parse(line));
        assert.deepEqual(found, lines);
        // An export changes nothing, but a broker migrates the directory.
        const version = times === 0 ? format : formatVersion;
        assert.equal(readFileSync(join(folder, "FORMAT"), "utf8"), `akasa data folder, format ${version}\n`);
        await (await DiskStore.open(folder)).close();
      }
    });
  });
}
