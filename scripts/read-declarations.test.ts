import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { hookPointNames } from "../src/mqtt/hooks/mod.ts";
import { embeddingDocs } from "./generate-embedding-docs.ts";
import { hooksDocs } from "./generate-hooks-docs.ts";
import { exportsOf, interfacesOf } from "./read-declarations.ts";

const source = `
/** Not exported. */
interface Hidden {
  readonly a: string;
}

/**
 * What it is,
 * in two lines; see {@link Other}.
 */
export interface Shown extends Base, More {
  /** A field. */
  readonly field: string;
  plain: number;
  /**
   * A call.
   * @failure Nothing.
   */
  call?(
    one: string,
    two: () => void,
  ): void;
}
`;

describe("the reader of declarations", () => {
  it("finds exported interfaces with their members, comments and tags", () => {
    const [shown, ...others] = interfacesOf(source);
    assert.deepEqual(others, []);
    assert.equal(shown?.name, "Shown");
    assert.equal(shown?.extends, "Base, More");
    assert.equal(shown?.doc.text, "What it is, in two lines; see `Other`.");
    assert.deepEqual(
      shown?.members.map(({ name, text }) => [name, text]),
      [
        ["field", "readonly field: string"],
        ["plain", "plain: number"],
        ["call", "call?(one: string, two: () => void): void"],
      ],
    );
    assert.equal(shown?.members[2]?.doc.tags.get("failure"), "Nothing.");
  });

  it("finds the constructor of a class, unless it is private", () => {
    const { declarations } = exportsOf(`
      export class Late extends Error {
        constructor(message: string, milliseconds = 0) { super(message); }
        method(): void {}
      }
      export class Closed { private constructor() {} }
    `);
    assert.deepEqual(
      declarations.map(({ members }) => members.map(({ text }) => text)),
      [["constructor(message: string, milliseconds = 0)"], []],
    );
  });

  it("finds the members of generic, empty and one-line interfaces", () => {
    const found = interfacesOf(`
      export interface Empty {}
      export interface Generic<A extends { a: "}" } = { a: "}" }> extends Base<A> {
        /** Größe. */
        // A remark.
        size: { /** Inner. */ bytes: A };
        [Symbol.dispose](): void;
      }
      export interface Short { a: 1; b: 2 }`);
    assert.deepEqual(
      found.map(({ members }) => members.map(({ text }) => text)),
      [[], ["size: { bytes: A }", "[Symbol.dispose](): void"], ["a: 1", "b: 2"]],
    );
    assert.equal(found[1]?.members[0]?.doc.text, "Größe.");
  });
});

describe("the reference of the package", () => {
  it("lists every member of every exported interface", () => {
    const root = join(import.meta.dirname, "..");
    const page = [...embeddingDocs().values()].join("");
    const sources = globSync(join(root, "src/**/*.ts")).map((file) => readFileSync(file, "utf8"));
    const entry = ["src/mod.ts", "src/sink.ts"].map((file) => readFileSync(join(root, file), "utf8")).join("");
    const sections = page.split(/^### /m).filter((section) => /^interface /m.test(section));
    assert.ok(sections.some((section) => section.startsWith("Plugin\n")));
    for (const section of sections) {
      const [name = ""] = section.split("\n", 1);
      const listed = Array.from(
        section.matchAll(/^\* `(?:readonly |get |set )?(\w*)/gm),
        ([, member]) => member,
      ).join();
      // This check does not use the parser: the formatter indents members by two columns.
      const head = `export interface ${new RegExp(`(\\w+) as ${name}\\b`).exec(entry)?.[1] ?? name}`;
      const pattern = new RegExp(`^${head}\\b[^]*?(?:\\{\\}$|\\{\\n([^]*?)^\\})`, "m");
      const candidates = sources.flatMap((text) => {
        const match = text.includes(head) ? pattern.exec(text) : null;
        const lines = (match?.[1] ?? "").matchAll(/^ {2}(?=[\w[(<])(?:readonly |get |set )?(\w*)/gm);
        return match === null ? [] : [Array.from(lines, ([, member]) => member).join()];
      });
      assert.ok(candidates.includes(listed), `${name} lists [${listed}] of [${candidates.join("] or [")}]`);
    }
  });
});

describe("docs/reference/hooks.md", () => {
  const committed = readFileSync(join(import.meta.dirname, "../docs/reference/hooks.md"), "utf8");

  it("is what the types say", () => {
    assert.equal(committed, hooksDocs().get("docs/reference/hooks.md"));
  });

  it("says of every point when it runs and what its failure does", () => {
    for (const point of hookPointNames) {
      const cells = new RegExp(`^\\| \`${point}\` \\| (.+) \\| (.*) \\| (.+) \\|$`, "m").exec(committed);
      assert.ok(cells !== null, `${point} is not described`);
    }
  });
});
