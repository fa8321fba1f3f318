import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { addChild, type Branch, isLeaf, removeChild } from "./branch.ts";
import { StripedMap } from "./striped-map.ts";

interface Child {
  readonly name: string;
}

type Parent = Branch<Child, StripedMap<Child>>;

const children = ["a", "b", "c"].map((name) => ({ name }));

function makeTable(): StripedMap<Child> {
  return new StripedMap<Child>(({ name }) => name);
}

function parentOf(count: number): Parent {
  const parent: Parent = { one: null, several: null };
  for (const child of children.slice(0, count)) addChild(parent, child, makeTable);
  return parent;
}

describe("a branch", () => {
  it("has no table for a single child", () => {
    assert.deepEqual(parentOf(1), { one: children[0], several: null });
  });

  it("has all of several children in a table", () => {
    const parent = parentOf(3);
    assert.equal(parent.one, null);
    assert.deepEqual([...(parent.several?.values() ?? [])], children);
  });

  for (const count of [1, 2, 3]) {
    it(`is a leaf again once all of its children are removed: ${count}`, () => {
      const parent = parentOf(count);
      for (const child of children.slice(0, count)) {
        assert.ok(!isLeaf(parent));
        removeChild(parent, child);
      }
      assert.ok(isLeaf(parent));
    });
  }
});
