import type { SourceFile } from "./source-tree.ts";

/** The name of a test or suite as it is written in the source, with its placeholders removed. */
export interface TestName {
  readonly line: number;
  readonly name: string;
}

/** The functions that declare tests. In conformance tests, statement numbers come before the name. */
const declarers = "it|test|describe|scenario|step|task|withEtcd|withPage|statement|pitfall|trap|difference31";
const numbers = String.raw`(?:(?:\d+|"(?:[\d.]+|MQTT-[^"]*|(?:thread|original) \d+)"|\[[^\]]*\]),\s*)*`;
const text = String.raw`"((?:[^"\\\n]|\\.)*)"|'((?:[^'\\\n]|\\.)*)'|\x60([^\x60]*)\x60`;
const declaration = new RegExp(String.raw`(?<![.\w])(?:${declarers})\(\s*${numbers}(?:${text})(?=,)`, "g");

/** Returns the names of the tests and suites that a file declares. */
export function testNamesOf({ text: source }: SourceFile): TestName[] {
  return Array.from(source.matchAll(declaration), (match) => ({
    line: source.slice(0, match.index + match[0].length).split("\n").length,
    name: (match[1] ?? match[2] ?? match[3] ?? "").replaceAll(/\$\{[^}]*\}/g, "…"),
  }));
}
