import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { codeEncodingProblemOf } from "./code-encoding.ts";

const lineOf = (latin1: string): string | undefined =>
  codeEncodingProblemOf(Buffer.from(latin1, "latin1"))?.split(":")[0];

test("an invalid byte in a comment is harmless", () => {
  for (const code of ["// Jörg's\na();", "/* a\n Größe */", 'a("x"); // "ü"', "a(/['\"]/); // ü", "`a`; // ü `"])
    assert.equal(lineOf(code), undefined, code);
});

test("an invalid byte in code names its line, even after text that looks like a comment", () => {
  for (const code of ['"a//ü"', "'/*' + 'ü' + '*/'", "`http://ü`", String.raw`/a\/\//.test("ü")`, "/ü/", "ü = 1"])
    assert.equal(lineOf(`/* ä\n */\n${code}`), "line 3", code);
});

test("the replacement character is valid in UTF-8, and UTF-16 is refused", () => {
  assert.equal(codeEncodingProblemOf(Buffer.from('"\uFFFD"')), null);
  assert.match(codeEncodingProblemOf(Buffer.from("\uFEFFa()", "utf16le")) ?? "", /save the file as UTF-8/);
});

test("a regular expression with a quote does not hide a comment, in any kind of module", () => {
  for (const start of ["", "#!/usr/bin/node\nreturn;", "export const a = await b;", "let a: B<C>;", "enum A {}"]) {
    for (const code of ["a(/'/); // Jörg's", "a(/`/);\n// ü\na(`b`);", 'a(/"/) /* ü */ + "b"', "`${a /* ü */}`"])
      assert.equal(lineOf(`${start}\n${code}`), undefined, start + code);
  }
});

test("an invalid byte is found in each kind of literal, in any kind of module", () => {
  const literals = ["/[/*]/.test('ü') /**/", "/[ü]/", "/[[ü]]/v", "a`ü`", String.raw`"\ü"`, "`${`// ü`}`", '({"ü":1})'];
  for (const start of ["", "export {};", "let a: B<C>;", "enum A {}"]) {
    for (const code of literals) assert.equal(lineOf(`${start} // ä ö\n${code}; // ü\n"ü"`), "line 2", start + code);
  }
  assert.equal(lineOf('{\n"a": 1,\n"b": "ü"}'), "line 3");
});

test("the check of an ECMAScript module prints no warning", () => {
  // Node.js warns only once in a process.
  const script = `import { codeEncodingProblemOf } from ${JSON.stringify(import.meta.resolve("./code-encoding.ts"))};
    console.log(codeEncodingProblemOf(Buffer.from("export {}; // Jörg", "latin1")));`;
  const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
  assert.match(stdout, /null/);
  assert.doesNotMatch(stderr, /stripTypeScriptTypes/);
});
