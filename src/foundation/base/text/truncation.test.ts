import assert from "node:assert/strict";
import { it } from "node:test";

import { TruncationGuard } from "./truncation.ts";

const block = "-----BEGIN X-----\nabc\n-----END X-----\n";
const histories: readonly (readonly [what: string, versions: readonly string[], isCutOff: boolean])[] = [
  ["a file that ends inside its former last line", ["a:12\nb:34\n", "a:12\nb:3"], true],
  ["a file that was empty before it was half written", ["a:12\nb:34\n", "", "a:1"], true],
  ["a file that ends inside a PEM block", [block + block, `${block}-----BEGIN X-----\nabc\n`], true],
  ["a file without its last line", ["a:12\nb:34\n", "a:12\n"], false],
  ["a file without its last line and line break", ["a:12\r\nb:34\r\n", "a:12"], false],
  ["a shortened last line that never had a line break", ["allow all # user=ann,bob", "allow all # user=ann"], false],
  ["another text without a final line break", ["a:12\nb:34\n", "b:3"], false],
];

for (const [what, versions, isCutOff] of histories) {
  it(`${what} is ${isCutOff ? "rejected as cut off" : "accepted"}`, () => {
    const guard = new TruncationGuard("file");
    for (const version of versions.slice(0, -1)) guard.check(version);
    const last = versions.at(-1) ?? "";
    if (isCutOff) assert.throws(() => guard.check(last), { code: "file_malformed", message: /cut off/ });
    else assert.equal(guard.check(last), last);
  });
}
