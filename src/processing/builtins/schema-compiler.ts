import { createRequire } from "node:module";
import type { Ajv, Options, ValidateFunction } from "ajv";

import { compileRegExp } from "../../foundation/base/mod.ts";

/** JSON Schema versions that need different validators, matched against `$schema`. */
const dialects = [
  { pattern: /draft-0[67]/, module: "ajv" },
  { pattern: /2019-09/, module: "ajv/dist/2019.js" },
  // Also the default when `$schema` is missing or has no version.
  { pattern: /2020-12|json-schema\.org\/schema|^$/, module: "ajv/dist/2020.js" },
] as const;

type Dialect = (typeof dialects)[number]["module"];

// Loaded when the first schema is compiled: a broker without schemas starts without a validator.
const load = createRequire(import.meta.url);

/** Compiles JSON Schemas of drafts 06, 07, 2019-09 and 2020-12. */
export class SchemaCompiler {
  /** Warnings about possible errors in the schemas, such as an unknown keyword. */
  readonly warnings: string[] = [];
  readonly #validators = new Map<Dialect, Ajv>();

  /** @throws Error if the schema is invalid */
  compile(schema: object): ValidateFunction {
    // `$schema` selects the validator. It is removed because Ajv would try to resolve it as a reference.
    const { $schema = "", ...rest } = schema as { readonly $schema?: unknown };
    const dialect = dialects.find(({ pattern }) => pattern.test(String($schema)));
    if (dialect === undefined) {
      throw new Error(`$schema ${JSON.stringify($schema)}: expected draft-06, draft-07, 2019-09 or 2020-12`);
    }
    return this.#validatorFor(dialect.module).compile(rest);
  }

  #validatorFor(module: Dialect): Ajv {
    const known = this.#validators.get(module);
    if (known !== undefined) return known;
    const { default: Validator } = load(module) as { readonly default: new (options: Options) => Ajv };
    const addWarning = (...args: readonly unknown[]): void => void this.warnings.push(args.join(" "));
    const compilePattern = (pattern: string): RegExp => {
      const { regExp, isLinear } = compileRegExp(pattern);
      if (!isLinear) addWarning(`the pattern ${pattern} needs backtracking; a client can make it slow`);
      return regExp;
    };
    const options: Options = {
      // Ajv reads `code` only when it generates standalone source files.
      code: { regExp: Object.assign(compilePattern, { code: "compilePattern" }) },
      strict: false,
      // Otherwise every payload would have the keys `constructor` and `toString`.
      ownProperties: true,
      strictSchema: "log",
      // `format` is only an annotation (JSON Schema 2020-12, section 7.2.1).
      validateFormats: false,
      // Schemas of different topics may have the same $id.
      addUsedSchema: false,
      logger: { log: addWarning, warn: addWarning, error: addWarning },
    };
    const validator = new Validator(options);
    // OpenAPI annotations do not affect validation.
    validator.addVocabulary(["example", "externalDocs", "xml"]);
    this.#validators.set(module, validator);
    return validator;
  }
}
