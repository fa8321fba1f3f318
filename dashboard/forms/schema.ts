// The part of JSON Schema that forms understand. It covers the configuration's key schemas and the OpenAPI document.

/** A JSON Schema. */
export interface FormSchema {
  readonly type?: string | readonly string[];
  readonly title?: string;
  readonly description?: string | readonly string[];
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly format?: string;
  readonly properties?: Readonly<Record<string, FormSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | FormSchema;
  readonly items?: FormSchema;
  readonly anyOf?: readonly FormSchema[];
  readonly secret?: boolean;
  readonly deprecated?: boolean;
  /** Optional properties that are shown with the required properties, in this order. */
  readonly primary?: readonly string[];
  /** Makes an object a union: it has exactly one of these keys, and the further keys that are listed for that key. */
  readonly kinds?: Readonly<Record<string, readonly string[]>>;
  /** An example for an empty field. */
  readonly placeholder?: string;
  /** Display names of the values of `enum`. */
  readonly enumTitles?: Readonly<Record<string, string>>;
}

/** An error at a field, as in the `errors` of an API problem. `body.` and `values.` before the path are ignored. */
export interface FormProblem {
  readonly field: string;
  readonly expected: string;
}

/** An error, with its path relative to the control that receives it. */
export interface PathProblem {
  readonly path: readonly string[];
  readonly text: string;
}

/** A JSON object. */
export type Values = Readonly<Record<string, unknown>>;

export function isValues(value: unknown): value is Values {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the value if it is an object, and otherwise an empty object. */
export function valuesOf(value: unknown): Values {
  return isValues(value) ? value : {};
}

/** Sets a key in a copy of an object. Undefined removes the key. */
export function withKey(values: Values, key: string, value: unknown): Values {
  return Object.fromEntries(Object.entries({ ...values, [key]: value }).filter(([, each]) => each !== undefined));
}

export function typesOf({ type = [] }: FormSchema): readonly string[] {
  return [type].flat();
}

/** Rewrites `anyOf` as `enum` or as a list of types. Only a union of several objects remains. */
export function simplified(schema: FormSchema): FormSchema {
  const { anyOf, ...rest } = schema;
  if (anyOf === undefined) return schema;
  const choices = anyOf.map((one) => one.enum ?? (one.const === undefined ? null : [one.const]));
  if (choices.every((choice) => choice !== null)) return { ...rest, enum: choices.flat() };
  const others = anyOf.filter((one) => one.type !== "null");
  if (others.length > 1 && others.every((one) => one.properties !== undefined)) return { ...rest, anyOf: others };
  const [only] = others.length === 1 ? others : [];
  return { ...(only === undefined ? {} : simplified(only)), type: anyOf.flatMap(typesOf), ...rest };
}

export function pathProblemsOf(problems: readonly FormProblem[]): PathProblem[] {
  return problems.map(({ field, expected }) => {
    const path = field.replace(/^body(?:\.values)?(?=$|[.[])/, "").split(/[.[\]]+/);
    return { path: path.filter((part) => part !== ""), text: expected };
  });
}

/** The problems of one key or list item. */
export function problemsAt(problems: readonly PathProblem[], key: string | number): PathProblem[] {
  return problems.flatMap(({ path, text }) => (path[0] === String(key) ? [{ path: path.slice(1), text }] : []));
}

/** Joins problems into one message, or returns null if there are none. */
export function messageOf(problems: readonly PathProblem[]): string | null {
  const lines = problems.map(({ path, text }) => (path.length === 0 ? text : `${path.join(".")}: ${text}`));
  return lines.length === 0 ? null : lines.join("; ");
}
