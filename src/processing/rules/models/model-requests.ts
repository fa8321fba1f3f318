// The messages between a model's thread and the shard or flow thread that uses it.
import type { RuleOptions } from "../../../mqtt/hooks/mod.ts";
import type { BatchResponse, Packed } from "../thread/batch.ts";
import type { TrapReason } from "../wasm/guest.ts";
import type { WholeTensor } from "./model-call.ts";
import type { RowRelation, Signature } from "./signature.ts";

/** The source of a rule, which the model's thread compiles again. */
export interface RuleSource {
  readonly options: RuleOptions;
  /** Base directory for file paths. */
  readonly from: string;
}

/** A request for one model. `rule` is a {@link RuleSource} in JSON, by which the thread caches the compiled rule. */
export type ModelRequest =
  | { readonly kind: "load"; readonly bytes: Uint8Array }
  | { readonly kind: "signature" | "testRows" | "unload" }
  | { readonly kind: "infer"; readonly feeds: readonly WholeTensor[] }
  | { readonly kind: "compileRule"; readonly rule: string; readonly rows: RowRelation }
  | { readonly kind: "forgetRule"; readonly rule: string }
  | {
      readonly kind: "rule";
      readonly rule: string;
      readonly rows: RowRelation;
      readonly logsTensors: boolean;
      readonly batch: Packed;
    };

/** The result for each kind of request. */
export interface ModelResults extends Readonly<Record<"load" | "unload" | "compileRule" | "forgetRule", null>> {
  readonly signature: Signature;
  readonly testRows: RowRelation;
  readonly infer: { readonly outputs: readonly WholeTensor[]; readonly milliseconds: number };
  readonly rule: BatchResponse & { readonly tensors: readonly string[] };
}

/** The response to a {@link ModelRequest}. */
export type ModelResponse = { readonly isOutOfMemory: boolean } & (
  | { readonly ok: true; readonly result: unknown }
  | { readonly ok: false; readonly trap: readonly [reason: TrapReason, text: string, summary: string] }
);
