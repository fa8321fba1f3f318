import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { compileRegExp } from "../../../foundation/base/mod.ts";
import { Patterns } from "./patterns.ts";

const characters = ["", ..."ab5-[]/^\b\0\t\n\r\v\u00a0\u2028\ufeffäΩ{,".split("")];
const texts = [...characters, "a b", "ab", "a{,2}", "😀", ...[999, 1000, 1001, 2500, 2501].map((n) => "a".repeat(n))];

describe("a pattern in JavaScript syntax", () => {
  const patterns = String.raw`^.$ \s \S [\s] [^\S] [\s-a] [+-\d] [\w-.] [\b] [[] [^] [] [^^] \/ \- \ä \u00e4 \x61 \cJ \0
    \ud83d\ude00 (?<first>a)b a{,2} \e \bb ^a{1001}$ ^a{1001,}$ ^[a-z]{1,2500}$ ^.{0,2500}?$ (?i:A)b ^(?s:.)\n?x`;
  for (const pattern of patterns.split(/\s+/)) {
    it(`matches the same texts on RE2: ${pattern}`, () => {
      const compiled = new Patterns();
      compiled.addConstant(pattern);
      // RE2 counts an emoji as one character.
      for (const text of pattern === "^.$" ? characters : texts) {
        assert.equal(compiled.matches(text, pattern), new RegExp(pattern).test(text), JSON.stringify(text));
      }
    });
  }

  for (const pattern of ["(?=a)", "(?<!a)b", String.raw`(a)\1`, String.raw`(?<a>.)\k<a>`, "(a{100}){100}", "("]) {
    it(`is rejected if RE2 cannot run it: ${pattern}`, () => {
      assert.throws(
        () => new Patterns().addConstant(pattern),
        /^TypeError: Invalid regular expression: .* RE2 syntax$/,
      );
    });
  }
});

describe("a computed pattern", () => {
  it("still matches after the cache has evicted it", () => {
    const patterns = new Patterns();
    for (let index = 0; index < 200; index++) assert.ok(patterns.matches(`n${index % 50}`, `^n${index % 50}$`));
  });

  it("is rejected if compiling or matching it would be slow", () => {
    assert.throws(() => new Patterns().matches("a", `(${"ab".repeat(100)}){1000}`), /too large/);
    assert.throws(() => new Patterns().matches("a".repeat(200_000), "a.{900}b"), /too complex/);
  });

  it("is not quoted in the error", () => {
    assert.throws(() => new Patterns().matches("a", "(secret"), { message: /^(?!.*secret).*not a valid/ });
  });
});

describe("a pattern of a hook option", () => {
  it("takes linear time where backtracking takes exponential time", () => {
    assert.equal(compileRegExp("^(a+)+$").regExp.test(`${"a".repeat(10_000)}b`), false);
  });

  it("replaces numbered and named groups", () => {
    const { regExp, isLinear } = compileRegExp(String.raw`^(\p{Script=Greek}+)/(x)?(?<rest>.*)$`);
    assert.deepEqual(["Ω/b".replace(regExp, "$<rest>/$2$1/$&/$$"), isLinear], ["b/Ω/Ω/b/$", true]);
  });

  it("keeps working with lookaround", () => {
    const { regExp, isLinear } = compileRegExp("^(?!a)");
    assert.deepEqual([regExp.test("a"), regExp.test("b"), isLinear], [false, true, false]);
  });
});
