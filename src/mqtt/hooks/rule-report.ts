import type { ShadowStats } from "./shadow-stats.ts";
import type { RuleCounts } from "./hook-statistics.ts";

/** The current version of a rule's file. */
export interface RuleFile {
  readonly path: string;
  /** SHA-256 of the active version, in hexadecimal. */
  readonly sha256: string;
  /** True if there is a previous version to roll back to. */
  readonly hasPrevious: boolean;
  /** True for expressions, false for a module. */
  readonly isText: boolean;
}

/** A message that a rule matched, and the result. */
export interface RuleOutput {
  readonly result: "passed" | "dropped" | "refused";
  /** The topic after the rule. */
  readonly topic: string;
  /** The first 4 KiB. */
  readonly payload: Uint8Array;
}

/** The current status of a rule. Plain data. */
export interface RuleReport {
  readonly name: string;
  readonly filters: readonly string[];
  /** The replaceable module or expression file. Null if the rule is defined inline in the configuration. */
  readonly file: RuleFile | null;
  /** The active module. */
  readonly module: RuleFile | null;
  /** Null unless the module is an ONNX model. */
  readonly model: { readonly signature: string; readonly isBatched: boolean } | null;
  /** The data file of the module. */
  readonly data: RuleFile | null;
  /** The shadow module. */
  readonly shadow: RuleFile | null;
  /** How the shadow module compares with the active module. Null without a shadow module. */
  readonly comparison: ShadowStats | null;
  readonly counts: RuleCounts;
  /** The most recent error; empty if the rule has never failed. */
  readonly problem: string;
  /** A sample message since the last report; null if there was none. */
  readonly last: RuleOutput | null;
}

/** An update to a rule's files. */
export type RuleChange =
  /** A new version of the module or of the expressions. */
  | { readonly action: "replace"; readonly content: Uint8Array }
  /** A new version of the shadow module. */
  | { readonly action: "shadow"; readonly content: Uint8Array }
  /** A new version of the data file. */
  | { readonly action: "data"; readonly content: Uint8Array }
  /** Makes the shadow module the active module. */
  | { readonly action: "promote" }
  /** Rolls back to the previous version. */
  | { readonly action: "back" };
