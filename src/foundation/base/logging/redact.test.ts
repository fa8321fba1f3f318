import assert from "node:assert/strict";
import { test } from "node:test";
import { Redactor } from "./redact.ts";

test("redacts a password in plain, URL-encoded, JSON and Basic authentication form", () => {
  const password = 'p@ss "word"';
  const redactor = new Redactor();
  redactor.addLogin("ann", password);
  const forms = [password, encodeURIComponent(password), JSON.stringify(password), btoa(`ann:${password}`)];
  assert.equal(redactor.redact(forms.join(" ")), '*** *** "***" ***');
});

test("redacts a secret at which a text was truncated", () => {
  const redactor = new Redactor();
  redactor.add("a-long-secret-token");
  assert.equal(redactor.redact("HTTP 401: bad a-long-sec"), "HTTP 401: bad ***");
});

test("redacts a short secret only as a whole word", () => {
  const redactor = new Redactor();
  redactor.add("a");
  assert.equal(redactor.redact("bad password: a"), "bad password: ***");
});
