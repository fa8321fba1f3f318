// Compiled together with the declarations of a release and of the working tree; see type-breaks.ts. Plain assignability
// is too strict here (a new event name or configuration key would fail) and too lax (it ignores removed optional
// members and narrowed method parameters), so the types are compared member by member.

/** `input`: the user creates the value and Akasa reads it. `output`: the reverse. */
export type Direction = "input" | "output";

/** The union of all incompatibilities, each as a path and a description; `never` if there are none. */
export type Breaks<Old, New, Way extends Direction, Depth extends unknown[] = []> =
  Probe<Old> extends <Value>(value: Value) => Value extends New ? 1 : 2 ? never : Differences<Old, New, Way, Depth>;

/** Two such functions are assignable only if their types are identical, which the compiler decides quickly. */
type Probe<Type> = <Value>(value: Value) => Value extends Type ? 1 : 2;

type Differences<Old, New, Way extends Direction, Depth extends unknown[]> = Depth["length"] extends 7
  ? never
  : 0 extends 1 & (Old | New)
    ? never
    : unknown extends Old | New
      ? Assignable<Old, New, Way>
      :
          | PrimitiveBreaks<Unbranded<Extract<Old, Primitive>>, Unbranded<Extract<New, Primitive>>, Way>
          | Assignable<Extract<Old, BuiltIn>, Extract<New, BuiltIn>, Way>
          | PromiseBreaks<Extract<Old, Promise<unknown>>, Extract<New, Promise<unknown>>, Way, [...Depth, 0]>
          | ListBreaks<Extract<Old, List>, Extract<New, List>, Way, [...Depth, 0]>
          | FunctionBreaks<Extract<Old, Callable>, Extract<New, Callable>, Way, [...Depth, 0]>
          | ObjectBreaks<Exclude<Old, Special>, Exclude<New, Special>, Way, [...Depth, 0]>;

type Primitive = string | number | bigint | boolean | symbol | null | undefined | void;
type BuiltIn = ArrayBufferView | ArrayBufferLike | Date | RegExp | AbortSignal;
type List = (Iterable<unknown> & object) | AsyncIterable<unknown>;
type Callable = (...args: never) => unknown;
type Special = Primitive | BuiltIn | Promise<unknown> | List | Callable;
type Opposite<Way> = Way extends "input" ? "output" : "input";

type Assignable<Old, New, Way> = (Way extends "input" ? [Old, New] : [New, Old]) extends [infer From, infer To]
  ? [From] extends [To]
    ? never
    : ": type changed"
  : never;

/** Unique symbols, and so brands, differ between two copies of the same declaration. */
type Unbranded<Value> = Value extends symbol ? symbol : Value extends object ? Widened<Value> : Value;
type Widened<Value> = Value extends string
  ? string
  : Value extends number
    ? number
    : Value extends boolean
      ? boolean
      : Value;

/** An output may gain string and number values, but a comparison with an old value must still compile. */
type PrimitiveBreaks<Old, New, Way> = Way extends "input"
  ? Assignable<Old, New, Way>
  :
      | Assignable<Widened<Old>, Widened<New>, Way>
      | (Old extends string ? (Old extends New ? never : string extends Old ? never : `: lost "${Old}"`) : never);

/** The result if one side lacks a kind of value, otherwise `Result`. */
type IfBoth<Old, New, Way, Result> = [Old] extends [never]
  ? Assignable<Old, New, Way>
  : [New] extends [never]
    ? Assignable<Old, New, Way>
    : Result;

type PromiseBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = IfBoth<
  Old,
  New,
  Way,
  [Old] extends [never] ? never : Breaks<Awaited<Old>, Awaited<New>, Way, Depth>
>;

type ItemOf<Value> = Value extends Iterable<infer Item> ? Item : Value extends AsyncIterable<infer Item> ? Item : never;

type ListBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = IfBoth<
  Old,
  New,
  Way,
  [Old] extends [never] ? never : `[]${Breaks<ItemOf<Old>, ItemOf<New>, Way, Depth>}`
>;

type ArgumentsOf<Value> = Value extends (...args: infer List extends readonly unknown[]) => unknown ? List : never;
type ResultOf<Value> = Value extends (...args: never) => infer Result ? Result : never;

type FunctionBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = IfBoth<
  Old,
  New,
  Way,
  [Old] extends [never]
    ? never
    :
        | ArgumentBreaks<ArgumentsOf<Old>, ArgumentsOf<New>, Opposite<Way>, Depth>
        | ([ResultOf<Way extends "input" ? New : Old>] extends [void]
            ? never
            : `()${Breaks<ResultOf<Old>, ResultOf<New>, Way, Depth>}`)
>;

type Position = "0" | "1" | "2" | "3";

type ArgumentBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = {
  [Index in Position]: Index extends keyof Old
    ? Index extends keyof New
      ? `(${Index})${Breaks<Old[Index], New[Index], Way, Depth>}`
      : `(${Index}): removed`
    : Way extends "input"
      ? Index extends RequiredKey<New>
        ? `(${Index}): now required`
        : never
      : never;
}[Position];

type RequiredKey<Value> = keyof {
  [Key in keyof Value as Pick<Value, Key> extends Required<Pick<Value, Key>> ? Key : never]: 0;
};

/** Each old variant of a union needs a compatible new variant. */
type ObjectBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = IfBoth<
  Old,
  New,
  Way,
  Old extends unknown ? ([] extends Fits<Old, New, Way, Depth> ? never : VariantBreaks<Old, New, Way, Depth>) : never
>;

type Fits<Old, New, Way extends Direction, Depth extends unknown[]> = New extends unknown
  ? [MemberBreaks<Old, New, Way, Depth>] extends [never]
    ? []
    : never
  : never;

type VariantBreaks<Old, New, Way extends Direction, Depth extends unknown[]> = New extends unknown
  ? MemberBreaks<Old, New, Way, Depth>
  : never;

type MemberBreaks<Old, New, Way extends Direction, Depth extends unknown[]> =
  | {
      [Key in keyof Old & string]: Key extends keyof New
        ? `.${string extends Key ? "*" : Key}${Breaks<Old[Key], New[Key], Way, Depth>}`
        : `.${Key}: removed`;
    }[keyof Old & string]
  | (Way extends "input" ? `.${Exclude<RequiredKey<New>, keyof Old> & string}: now required` : never);
