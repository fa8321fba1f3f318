// A reading that the later steps cannot use would fail every window that contains it. Before a reading of a new form
// enters, the expressions that read `window` are therefore tried on a sample window with copies of that reading.
import { parseJson } from "../../../foundation/base/mod.ts";
import {
  childrenOf,
  type Expression,
  Expressions,
  isWrongType,
  namesOfMessage,
  nodesOf,
  variablesOf,
} from "../../rules/mod.ts";
import type { ModelStep } from "../steps/model-step.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { codeOf } from "../steps/unparsable.ts";

/** Bounds the memory for the forms. */
const formCharactersMax = 1_000_000;

/** What an error with its stack counts. */
const errorCharacters = 10_000;

/** Numbers, also as the whole of a string or after punctuation, as in a time. Digits in a name do not match. */
const numbers = /-?\b\d+(?:\.\d+)?(?![\w.]{0,20}":)/g;

/** Strings, except the keys of maps, and booleans. The first group is a key. */
const otherScalars = /("(?:[^"\\]|\\.)*":)|"(?:[^"\\]|\\.)*"|true|false/g;

/** Readings that differ only in their numbers. */
interface Form {
  /** The same form with numbers in place of its strings and booleans. */
  readonly numeric: string;
  readings: number;
  /** The last attempt. A failure holds only for the same value, because it may depend on a number. */
  tried: { readonly isMixed: boolean; readonly value: string; readonly error: unknown } | null;
}

/** Decides whether the steps after a window can use a reading. */
export class ReadingCheck {
  readonly models: ModelStep[] = [];
  readonly #length: number;
  readonly #expressions = new Expressions({ names: ["window"], unavailable: namesOfMessage });
  /** The largest parts of the later expressions that read nothing but `window`. */
  readonly #parts: Expression[] = [];
  /** By the JSON of a reading, with 0 for each number. */
  readonly #forms = new Map<string, Form>();
  #formCharacters = 0;
  #modelDigests = "";

  /** @param length of the sample window */
  constructor(length: number) {
    this.#length = length;
  }

  /** Call for each expression in which `window` is this step's window. */
  addReader(reader: Expression, node: Expression["syntax"] = reader.syntax): void {
    if (node.op === "id" || !variablesOf(node).includes("window")) return;
    try {
      this.#parts.push(this.#expressions.compile(reader.text.slice(node.range.start, node.range.end)));
    } catch {
      // The part reads other variables too. These may decide that a branch does not apply to a key.
      const isBranching = ["?:", "&&", "||"].includes(node.op);
      for (const child of childrenOf(node).slice(0, isBranching ? 1 : Infinity)) this.addReader(reader, child);
    }
  }

  beginBatch(): void {
    const digests = this.models.map(({ digest }) => digest).join();
    if (digests !== this.#modelDigests) this.#forget();
    this.#modelDigests = digests;
  }

  /** Returns the error that a reading would cause, or null. @param value in JSON */
  errorOf(value: string, message: StepMessage): unknown {
    if (this.#parts.length + this.models.length === 0) return null;
    const form = this.#formOf(/^-?\d/.test(value) ? "0" : value.replaceAll(numbers, "0"));
    // `max` accepts strings, but not among the numbers that the devices usually send.
    const isUnusual = this.#length > 1 && (this.#forms.get(form.numeric)?.readings ?? 0) > form.readings;
    const { tried } = form;
    form.readings++;
    if (tried?.isMixed === isUnusual && (tried.error === null || tried.value === value)) return tried.error;
    const copies = Array.from({ length: this.#length }).fill(parseJson(value));
    const error = this.#try(isUnusual ? copies.with(0, parseJson(numericOf(value))) : copies, message);
    form.tried = { isMixed: isUnusual, value, error };
    if (tried === null) this.#formCharacters += value.length + (error === null ? 0 : errorCharacters);
    return error;
  }

  #formOf(text: string): Form {
    const known = this.#forms.get(text);
    if (known !== undefined) return known;
    if (this.#formCharacters > formCharactersMax) this.#forget();
    const form = { numeric: numericOf(text), readings: 0, tried: null };
    this.#forms.set(text, form);
    this.#formCharacters += 2 * text.length + 100;
    return form;
  }

  #forget(): void {
    this.#forms.clear();
    this.#formCharacters = 0;
  }

  #try(window: readonly unknown[], message: StepMessage): unknown {
    const { names } = message.withVariables({ window });
    // A sample may differ from a real window in its length, but not in the length of a reading.
    const codes = Array.isArray(window[0]) ? ["no_such_key", "list_lengths_differ"] : ["no_such_key"];
    for (const part of this.#parts) {
      try {
        part.evaluate(names);
      } catch (error) {
        // Other errors, such as a division by zero, come from the equal readings of the sample.
        if (isWrongType(error) || codes.includes(codeOf(error)) || lacksElement(error, part, window)) return error;
      }
    }
    return this.models.map((model) => model.errorForWindow(names)).find((error) => error !== null) ?? null;
  }
}

function numericOf(json: string): string {
  return json.replaceAll(otherScalars, (_, key?: string) => key ?? "0");
}

/** True if an index beyond the end of a list can only mean that the reading is too short. */
function lacksElement(error: unknown, { syntax }: Expression, [reading]: readonly unknown[]): boolean {
  const indexesWindow = nodesOf(syntax).some((node) => node.op === "[]" && variablesOf(node).includes("window"));
  return codeOf(error) === "index_out_of_bounds" && Array.isArray(reading) && !indexesWindow;
}
