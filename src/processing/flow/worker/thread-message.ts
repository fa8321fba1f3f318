import type { Fault, LogFields } from "../../../foundation/base/mod.ts";
import type { Outcome } from "../../../foundation/async/mod.ts";
import type { BirthRecord, ModelForce, ShadowStats } from "../../rules/mod.ts";
import type { IncomingBatch } from "../batch.ts";
import type { BridgeEvent } from "../bridge/bridge.ts";
import type { SessionRecord, SourceFilter } from "../bridge/remote-subscriptions.ts";
import type { ConnectionDefinition, FlowDefinition } from "../definition/flow-definition.ts";
import type { StepStates } from "../steps/step-compiler.ts";
import type { TriedMessage } from "../steps/flow-trial.ts";
import type { MarkTargets } from "./batch-mark.ts";
import type { SilenceReply, SilenceRequest } from "../windows/silence-step.ts";
import type { SkipOutcome } from "./blocking-rows.ts";
import type { BatchResult } from "./batch-tally.ts";
import type { WriterUpdate } from "./flow-writer.ts";
import type { HeldRequest, HeldResult } from "./held-rows.ts";
import type { SinkOrigin } from "../sinks/mod.ts";
import type { ModelCandidate } from "../steps/check-model.ts";

/** The `workerData` of the flow thread. */
export interface FlowThreadData {
  readonly sinks: ReadonlyMap<string, SinkOrigin>;
  readonly heartbeat: SharedArrayBuffer;
  readonly marks: MarkTargets;
}

/** Messages to the flow thread. `flow` is the number of an open flow. */
export type ToFlowThread =
  | {
      readonly kind: "open";
      readonly flow: number;
      readonly definition: FlowDefinition;
      readonly directory: string;
      /** Module state handed over by the previous version of the flow. */
      readonly states: StepStates;
      /** The record of the remote session, for a source with its own MQTT connection. */
      readonly record?: SessionRecord;
    }
  | ToBridges
  | { readonly kind: "batch"; readonly flow: number; readonly bytes: Uint8Array }
  /** The stored Sparkplug births of the flow, before its first batch. */
  | { readonly kind: "births"; readonly flow: number; readonly records: readonly BirthRecord[] }
  /** The stored log of the flow's windows, before its first batch. */
  | { readonly kind: "windows"; readonly flow: number; readonly records: readonly string[] }
  /** Like an empty batch, which closes the time windows that are due by `time`. */
  | { readonly kind: "closeWindows"; readonly flow: number; readonly time: number }
  | { readonly kind: "tryNow"; readonly flow: number }
  | { readonly kind: "silence"; readonly flow: number; readonly call: number | null; readonly request: SilenceRequest }
  | { readonly kind: "skip"; readonly flow: number; readonly request: number }
  | { readonly kind: "held"; readonly flow: number; readonly request: HeldRequest }
  /** A module file of the flow has changed. With `test`, the thread responds with the outcome. */
  | { readonly kind: "reload"; readonly flow: number; readonly test?: number }
  /** Pauses or resumes the flow's source. */
  | { readonly kind: "pause" | "resume"; readonly flow: number }
  | { readonly kind: "checkModel"; readonly test: number; readonly candidate: ModelCandidate }
  | { readonly kind: "forceModel"; readonly test: number; readonly force: ModelForce }
  | ConnectionTest
  | StepsTest
  | {
      /** The response to `publish` and `store`. */
      readonly kind: "published";
      readonly batch: number;
      readonly taken: number;
      /** The messages among `taken` that a rule or a limit of their tenant has refused. */
      readonly refusals?: readonly (readonly [index: number, reason: string])[];
    }
  /** It may precede `published`; see `BrokerSettings.publish`. */
  | { readonly kind: "accepted"; readonly batch: number }
  | { readonly kind: "close"; readonly flow: number }
  | { readonly kind: "stop" };

/** Messages to the bridge of the connection `name`. */
export type ToBridges = { readonly kind: "bridge"; readonly name: string } & (
  | {
      /** Replaces the bridge if there is one. */
      readonly action: "open";
      /** Distinguishes the successive bridges of one connection. */
      readonly number: number;
      readonly connection: ConnectionDefinition;
      readonly directory: string;
      readonly filters: readonly SourceFilter[];
      readonly record: SessionRecord;
    }
  | { readonly action: "subscribe"; readonly filters: readonly SourceFilter[] }
  | { readonly action: "stored"; readonly batch: number; readonly taken: number }
  /** From now on, the connection uses the bridge of `owner`, which may be its own name again. */
  | { readonly action: "share"; readonly owner: string }
  | { readonly action: "tryNow" }
  | { readonly action: "close" }
);

/** Messages from a bridge. */
export type FromBridges = { readonly kind: "bridge"; readonly name: string; readonly number: number } & (
  | ({ readonly action: "store" } & IncomingBatch)
  | { readonly action: "record"; readonly record: SessionRecord }
  | { readonly action: "event"; readonly event: BridgeEvent }
);

/** Requests a connection test. */
export interface ConnectionTest {
  readonly kind: "test";
  readonly test: number;
  readonly connection: ConnectionDefinition;
  readonly directory: string;
}

/** Requests a dry run of a flow. */
export interface StepsTest {
  readonly kind: "try";
  readonly test: number;
  readonly definition: FlowDefinition;
  readonly directory: string;
  /** A batch. */
  readonly messages: Uint8Array;
}

/** Messages from the flow thread. */
export type FromFlowThread =
  | FromBridges
  | { readonly kind: "record"; readonly flow: number; readonly record: SessionRecord }
  | { readonly kind: "tested"; readonly test: number; readonly outcome: Outcome }
  | { readonly kind: "tried"; readonly test: number; readonly results: readonly TriedMessage[] }
  | { readonly kind: "done"; readonly flow: number; readonly result: BatchResult }
  | { readonly kind: "update"; readonly flow: number; readonly update: WriterUpdate }
  | { readonly kind: "sourceUpdate"; readonly flow: number; readonly update: WriterUpdate }
  /** Messages that the flow's source cannot deliver. */
  | { readonly kind: "lost"; readonly flow: number; readonly messages: number; readonly reason: string }
  /** Messages from the flow's source, for its queue. */
  | ({ readonly kind: "store"; readonly flow: number } & IncomingBatch)
  | { readonly kind: "silence"; readonly flow: number; readonly call: number; readonly reply: SilenceReply }
  | { readonly kind: "skipped"; readonly flow: number; readonly request: number; readonly outcome: SkipOutcome }
  | { readonly kind: "held"; readonly flow: number; readonly result: HeldResult }
  /** Statistics of a step's shadow module. */
  | { readonly kind: "shadow"; readonly flow: number; readonly step: number; readonly reading: ShadowStats }
  | { readonly kind: "publish"; readonly flow: number; readonly batch: number; readonly bytes: Uint8Array }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly message: string;
      readonly fields: LogFields;
    }
  | { readonly kind: "faults"; readonly flow: number; readonly faults: readonly Fault[] }
  | { readonly kind: "closed"; readonly flow: number; readonly states: StepStates };
