/** Collects the parts of a Sparkplug B message that cannot be read, so that the other parts still can. */
import { isUtf8 } from "node:buffer";

import { attachedSummary, isError } from "../../../foundation/base/mod.ts";
import { bufferOf, undecodable } from "./decoded-value.ts";

/** A part of a message that was left out. */
export interface SparkplugProblem {
  /** `detail`: a property, a template parameter or metadata. `birth`: a metric that a new birth would explain. */
  readonly kind: "detail" | "metric" | "birth";
  readonly error: Error;
  /** The reason with the name of the part. It may quote the payload. */
  readonly text: string;
}

/** A message with more problems fails as a whole, because each costs an exception. */
const problemsMax = 100_000;

/** The problems of one message. */
export class SparkplugProblems {
  readonly all: SparkplugProblem[] = [];
  /** The name of the metric that is being read; empty if it is unknown. */
  metric = "";
  readonly #lackingBirth = new WeakSet<Error>();

  /** Marks an error as one that a new birth would prevent, and returns it. */
  lacksBirth(error: Error): Error {
    this.#lackingBirth.add(error);
    return error;
  }

  /**
   * Returns the result of `read` as a list of one, or an empty list if the part is invalid.
   * @throws TypeError if the message has too many problems
   */
  attempt<Value>(part: "metric" | "property" | "parameter" | "metadata", read: () => Value): Value[] {
    try {
      return [read()];
    } catch (error) {
      if (!isError(error) || attachedSummary(error) === null) throw error;
      if (this.all.length >= problemsMax) throw undecodable(`more than ${problemsMax} parts cannot be read`);
      const kind = part !== "metric" ? "detail" : this.#lackingBirth.has(error) ? "birth" : "metric";
      const place = [this.metric.slice(0, 200), part === "metric" ? "" : part].filter((one) => one !== "");
      this.all.push({ kind, error, text: [...place, error.message].join(": ") });
      return [];
    }
  }
}

/** Returns null unless the bytes are UTF-8. Another encoding is not guessed. */
export function textOrNull(bytes: Uint8Array): string | null {
  // The library has an empty list in place of absent bytes.
  if (bytes.length === 0) return "";
  return isUtf8(bytes) ? bufferOf(bytes).toString() : null;
}

/** @throws TypeError unless the bytes are UTF-8 */
export function textOf(bytes: Uint8Array): string {
  const text = textOrNull(bytes);
  if (text === null) throw undecodable("a string is not UTF-8");
  return text;
}
