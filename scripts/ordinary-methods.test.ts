import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { withOrdinaryMethods } from "./ordinary-methods.ts";

const run = (code: string): unknown => runInNewContext(withOrdinaryMethods(code));

test("private methods and accessors become ordinary ones with the same results", () => {
  const code = `class A {
    text = "µ😀";
    get #size() { return this.text.length; }
    set #size(size) { this.text = "a".repeat(size); }
    static #double(value) { return value * 2; }
    grow(other) { this.#size++; return A.#double(other?.#size ?? this.#size); }
  }
  new A().grow();`;
  assert.doesNotMatch(withOrdinaryMethods(code), /#/);
  assert.equal(run(code), 8);
});

test("a subclass does not override a private method with the same name", () => {
  const base = "class A { #name() { return 'a'; } a() { return this.#name(); } }";
  const derived = "class B extends A { #name() { return 'b'; } b() { return this.a() + this.#name(); } } new B().b();";
  assert.equal(run(base + derived), "ab");
  assert.equal(runInNewContext(withOrdinaryMethods(base) + withOrdinaryMethods(derived)), "ab");
});

test("a field stays private, also if an enclosing class has a method with its name", () => {
  const code = "class A { #key() {} static B = class { #key = 1; size = this.#key; }; } JSON.stringify(new A.B());";
  assert.equal(run(code), '{"size":1}');
});

test("a test for a private method fails the build", () => {
  assert.throws(() => withOrdinaryMethods("class A { #a() { return #a in this; } }"), /#a is tested/);
});
