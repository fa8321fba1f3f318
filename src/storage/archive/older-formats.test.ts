import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { DiskStore, formatVersion } from "../store/mod.ts";
import { exportLines, headLine } from "./export-lines.ts";
import { importLines } from "./import-lines.ts";
import { repairFolder } from "./repair-folder.ts";

interface Recorded {
  /** The files of a data folder that an earlier release wrote, in Base64. */
  readonly files: readonly { readonly file: string; readonly content: string }[];
  /** What its own `akasa export` made of them. */
  readonly lines: readonly unknown[];
}

function recorded(format: number): Recorded {
  const text = readFileSync(
    join(import.meta.dirname, `../../../test/fixtures/archive/format-${format}.ndjson`),
    "utf8",
  ).trimEnd();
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
        assert.deepEqual(found, [JSON.parse(headLine), ...lines.slice(1)]);
        // An export changes nothing, but a broker migrates the directory.
        const version = times === 0 ? format : formatVersion;
        assert.equal(readFileSync(join(folder, "FORMAT"), "utf8"), `akasa data folder, format ${version}\n`);
        await (await DiskStore.open(folder)).close();
      }
    });
  });
}

describe("a data folder of format 4", () => {
  const formatOf = (folder: string): string => readFileSync(join(folder, "FORMAT"), "utf8");
  // A repair can change how times are rounded.
  const exported = (folder: string): Promise<unknown[]> =>
    Readable.from(exportLines(folder))
      .map((line: string) => line.replaceAll(/:\d{13}\b/g, ":0"))
      .toArray();
  const writers = {
    "a broker": async (folder: string) => (await DiskStore.open(folder)).close(),
    "a repair": (folder: string) => repairFolder(folder, { force: false }),
  };

  for (const [writer, write] of Object.entries(writers)) {
    it(`keeps its format during an export, and its data when ${writer} raises the format`, async () => {
      const folder = temporaryFolder("format-4");
      await importLines(folder, Readable.from(recorded(2).lines.map((line) => JSON.stringify(line))));
      const lines = await exported(folder);
      writeFileSync(join(folder, "FORMAT"), "akasa data folder, format 4\n");
      assert.deepEqual(await exported(folder), lines);
      assert.equal(formatOf(folder), "akasa data folder, format 4\n");
      await write(folder);
      assert.equal(formatOf(folder), `akasa data folder, format ${formatVersion}\n`);
      assert.deepEqual(await exported(folder), lines);
    });
  }
});
