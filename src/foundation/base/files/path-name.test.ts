import assert from "node:assert/strict";
import { it } from "node:test";
import { nameInPath, nameInProxiedPath, nameOfPart } from "./path-name.ts";

const names = ["a", ".", "..", "~..", "a/b", "/", "a//../b", "50%2F", "ä?#;\\ +", "\uFEFF/", "~base64~YQ", "~base64~!"];

it("every name survives a path segment", () => {
  for (const name of names) assert.equal(nameOfPart(decodeURIComponent(nameInPath(name))), name);
});

it("every name survives a proxy that decodes the path", () => {
  for (const name of names) {
    const forwarded = new URL(`http://broker/clients/${decodeURIComponent(nameInProxiedPath(name))}`).pathname;
    assert.equal(nameOfPart(decodeURIComponent(forwarded.split("/")[2] ?? "")), name);
  }
});
