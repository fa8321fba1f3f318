import assert from "node:assert/strict";
import { test } from "node:test";
import { layerChunks } from "./layer-chunks.ts";

function chunk(fileName: string, imports: string[], ...modules: string[]) {
  return { fileName, imports, moduleIds: modules.map((module) => `/dist/${module}.js`) };
}

const names = layerChunks(
  [
    chunk("library.js", ["a.js", "node:fs"], "mod", "mqtt/session/session"),
    chunk("a.js", ["b.js"], "mqtt/session/groups/backlog", "storage/store/journal"),
    chunk("b.js", [], "storage/store/engine/entries"),
    chunk("checkpoint-thread.js", ["b.js"], "storage/store/engine/checkpoint-thread"),
    chunk("repair.js", ["a.js"], "storage/store/folder/repair-store"),
  ],
  "/dist",
);
const nameOf = (module: string): string | undefined => names.get(`/dist/${module}.js`);

test("the modules of a layer that every broker loads share one chunk", () => {
  assert.deepEqual(["mqtt/session/session", "mqtt/session/groups/backlog"].map(nameOf), ["session", "session"]);
});

test("the store's thread does not load the rest of its layer", () => {
  assert.deepEqual(["storage/store/engine/entries", "storage/store/journal"].map(nameOf), ["store-shared", "store"]);
});

test("entry points and modules that are loaded on demand keep their own chunks", () => {
  const modules = ["mod", "storage/store/engine/checkpoint-thread", "storage/store/folder/repair-store"];
  assert.deepEqual(modules.map(nameOf), [undefined, undefined, undefined]);
});
