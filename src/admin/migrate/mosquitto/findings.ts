import type { AkasaError } from "../../../foundation/base/mod.ts";
import type { ConfLine } from "./read-conf.ts";

/** A listener or a bridge: the unit that the import disables. */
export interface Endpoint {
  /** For messages, such as `listener 8883` or `bridge cloud`. */
  readonly label: string;
}

/** The endpoints that a restriction applies to. */
export type Affected = readonly Endpoint[] | "all";

/** The configuration line that a finding refers to; null: a default of mosquitto. */
export type Place = Pick<ConfLine, "name" | "where"> | null;

/** A difference between mosquitto and the imported configuration. The text never contains a secret. */
export interface Finding {
  readonly line: Place;
  readonly text: string;
}

/** A restriction that Akasa cannot enforce. The text states the consequence. */
export interface Restriction extends Finding {
  readonly affected: Affected;
  /** False: the endpoint cannot work at all, so it stays disabled even if the user accepts the consequence. */
  readonly canOverride: boolean;
}

/** Collects the findings of an import, and decides which listeners and bridges are disabled. */
export class Findings {
  /** Differences that grant nothing. */
  readonly notes: Finding[] = [];
  readonly restrictions: Restriction[] = [];
  readonly #allowUntranslated: boolean;

  /** @param options `allowUntranslated`: the user accepts the consequences of untranslated restrictions */
  constructor(options: { readonly allowUntranslated: boolean }) {
    this.#allowUntranslated = options.allowUntranslated;
  }

  note(line: Place, text: string): void {
    if (!this.notes.some((other) => other.line === line && other.text === text)) this.notes.push({ line, text });
  }

  /** Records a restriction that cannot be translated. */
  restrict(line: Place, consequence: string, affected: Affected): void {
    if (affected !== "all" && affected.length === 0) return;
    this.restrictions.push({ line, text: consequence, affected, canOverride: true });
  }

  /** Records that no working equivalent of the endpoint can be written. */
  reject(line: Place, reason: string, endpoint: Endpoint): void {
    this.restrictions.push({ line, text: reason, affected: [endpoint], canOverride: false });
  }

  isEnabled(endpoint: Endpoint): boolean {
    return this.restrictions.every(
      ({ affected, canOverride }) =>
        (canOverride && this.#allowUntranslated) || (affected !== "all" && !affected.includes(endpoint)),
    );
  }
}

/** Describes why a file is unusable. Omits the parser's message, which may quote a password from the file. */
export function fileProblem({ code, message }: AkasaError): string {
  if (code === "file_missing") return "does not exist";
  if (code !== "file_malformed") return "cannot be read";
  const [, number] = /: line (\d+): /.exec(message) ?? [];
  return number === undefined ? "is invalid" : `is invalid at line ${number}`;
}
