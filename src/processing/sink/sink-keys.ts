// The schemas with which a sink declares its settings.
import { tlsKey as tlsSchema } from "../../foundation/config/mod.ts";
import type { TlsSettings } from "../../foundation/outbound/mod.ts";

/** An expression in YAML. Numbers and booleans need no quotes. */
export type ExpressionText = string | number | boolean;

/** The schema of a key of a connection or of `to`, in JSON Schema keywords. A key without a default is required. */
export interface SinkKey {
  /** A JSON type, or a list such as `["string", "null"]`. */
  readonly type?: string | readonly string[];
  readonly description: string | readonly string[];
  readonly default?: unknown;
  /** Masks the value in the API and in errors. */
  readonly secret?: boolean;
  readonly enum?: readonly (string | number | null)[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly pattern?: string;
  /** Describes a valid value in error messages. */
  readonly expects?: string;
  /** The schema of a list's elements. */
  readonly items?: SinkKey | { readonly enum: readonly string[] } | { readonly anyOf: readonly object[] };
  /** The keys of a section. */
  readonly properties?: SinkKeys;
  /** The keys of a section that have no default. */
  readonly required?: readonly string[];
  /** The schema of a map's values, or false for a section. */
  readonly additionalProperties?: boolean | SinkKey;
}

/** Keys by name. */
export type SinkKeys = Readonly<Record<string, SinkKey>>;

/** Keys that have one type each, like the options of a plugin. */
export type OptionKeys = Readonly<Record<string, OptionKey>>;

interface OptionKey extends SinkKey {
  readonly type: keyof JsonTypes;
  readonly description: string;
  readonly enum?: readonly (string | number)[];
}

interface JsonTypes {
  string: string;
  integer: number;
  number: number;
  boolean: boolean;
  array: readonly unknown[];
  object: Readonly<Record<string, unknown>>;
}

type ValueOfType<Type> = Type extends keyof JsonTypes
  ? JsonTypes[Type]
  : Type extends readonly (infer Each)[]
    ? ValueOfType<Each>
    : Type extends "null"
      ? null
      : JsonTypes[keyof JsonTypes];

/** The values that keys accept. */
export type SinkValues<Keys extends SinkKeys> = {
  readonly [Name in keyof Keys]: "value" extends keyof Keys[Name]
    ? Exclude<Keys[Name]["value"], undefined>
    : ValueOfType<Keys[Name]["type"]>;
};

/** The `tls` section that all connections share. `readTls` translates its value, which is null without TLS. */
export const tlsKey: SinkKey & { readonly value?: TlsSettings | null } = tlsSchema;

/** A key that takes an expression, or a YAML number or boolean as a literal. Spread it, and add a description. */
export const expressionKey = {
  type: ["string", "number", "boolean"],
  expects: "an expression, such as payload.celsius",
} as const;

/** A key that takes named expressions. */
export function expressionMap(description: string): SinkKey {
  return { type: "object", description, additionalProperties: { ...expressionKey, description: "An expression." } };
}
