import { assert, HashedNumbers, type LinedText, LineTable, type TextLine } from "../../../foundation/base/mod.ts";
import type { ScramCredential } from "./credential.ts";
import type { ScramMechanism } from "./mechanism.ts";
import { prepared } from "./prepare.ts";
import { parseScramLine } from "./text.ts";

/** The users of a SCRAM file, indexed by name. Lines are parsed on demand, as in `PasswordUsers`. */
export class ScramLines {
  readonly #lines: LineTable;
  /** Line indexes by mechanism and normalized name. */
  readonly #lineIndexes = new HashedNumbers();

  constructor(text: LinedText) {
    this.#lines = new LineTable(text);
  }

  /** Adds the user of a line; false if an earlier line has the same name and mechanism. */
  add(userName: string, { mechanism }: ScramCredential, line: TextLine): boolean {
    const key = keyOf(mechanism, prepared(userName) ?? userName);
    for (const index of this.#lineIndexes.of(key)) {
      const user = this.#at(index);
      if (user.userName === userName && user.credential.mechanism === mechanism) return false;
    }
    this.#lineIndexes.add(key, this.#lines.add(line));
    return true;
  }

  /** If several names normalize to the same name, the last wins. */
  find(mechanism: ScramMechanism, userName: string): ScramCredential | null {
    for (const index of this.#lineIndexes.of(keyOf(mechanism, userName)).toReversed()) {
      const { userName: name, credential } = this.#at(index);
      if (credential.mechanism === mechanism && (prepared(name) ?? name) === userName) return credential;
    }
    return null;
  }

  #at(index: number): { readonly userName: string; readonly credential: ScramCredential } {
    const line = parseScramLine(this.#lines.textOf(index));
    assert(line !== null && !("wrong" in line), "only lines with users are listed");
    return line;
  }
}

function keyOf(mechanism: ScramMechanism, userName: string): string {
  return `${mechanism} ${userName}`;
}
