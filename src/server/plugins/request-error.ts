import { AkasaError } from "../../foundation/base/mod.ts";

/** An invalid field of a device call. */
export class RequestError extends AkasaError {
  readonly field: string;
  readonly expected: string;

  constructor(field: string, expected: string) {
    super("usage", `${field}: expected ${expected}`);
    this.field = field;
    this.expected = expected;
  }
}
