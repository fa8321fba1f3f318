/**
 * Flows move messages between the broker and databases, files and other servers. A flow is an in-process client with a
 * persistent session, which acknowledges a message once the sink has stored it.
 */
import type * as suite from "./suite/delivery-contract.ts";

export { checkFlowChange, checkModels, type FlowChange } from "./host/change-flow.ts";
export { checkModel } from "./steps/check-model.ts";
export { letsClientChooseTopic } from "./definition/client-chosen-topic.ts";
export type { DeadLetter } from "./host/dead-letter-queue.ts";
export type { FlowMessage, FlowModule, FlowOutput } from "./steps/flow-module.ts";
export { FlowTrial, type FlowTrialMessage, type FlowTrialResult } from "./steps/flow-trial.ts";
export type { FlowStatus, FlowState } from "./host/flow-status.ts";
export type { FlowTap } from "./host/flow-tap.ts";
export { type ConnectionStatus, type FlowDraft, type FlowReport, Flows, type QueueChange } from "./host/flows.ts";
export type { FlowsDependencies } from "./host/flows-dependencies.ts";
export type { SkipResult } from "./host/message-skips.ts";
export type { SentMessage, SentReport } from "./host/flow-source.ts";
export { FlowCoordinator } from "./placement/flow-coordinator.ts";
export { FlowRunner } from "./placement/flow-runner.ts";
export type { FlowAssignment, PlacementDependencies, SlotReport } from "./placement/flow-share.ts";
export { checkFlowFolder } from "./definition/check-flow-folder.ts";
export {
  flowDocumentsIn,
  flowPathFor,
  foreignFlowProblem,
  isStagedModel,
  stagedModelOf,
} from "./definition/flow-documents.ts";
export { type FlowFolder, folderSignature, readFlowFolder } from "./definition/flow-files.ts";
export { flowKeyNames } from "./definition/key-names.ts";
export type { ConnectionDefinition, FlowDefinition } from "./definition/flow-definition.ts";
export type { TriedMessage } from "./steps/flow-trial.ts";
export { literalSecretsIn, maskedConnection } from "./editing/connection-values.ts";
export {
  connectionForTest,
  flowsUsing,
  foreignConnectionProblem,
  planConnection,
  planFlow,
  renameProblem,
} from "./editing/definition-plans.ts";
export { flowSchemas } from "./editing/flow-schemas.ts";
export type { RemotePolicy } from "./editing/remote-policy.ts";
// For benchmarks that run a driver without a broker.
export { BatchWriter, readBatch } from "./batch.ts";
export type { Row } from "./driver.ts";
export { FlowSteps } from "./steps/flow-steps.ts";
export { completeSettings, expressionsOf, openDriver, type SinkType } from "./sinks/mod.ts";
export { topicFilterOf } from "./definition/stream-address.ts";
export { registerSink } from "./sinks/mod.ts";

/** Imports the contract tests for the sinks of plugins. */
export function loadSinkSuite(): Promise<typeof suite> {
  return import("./suite/delivery-contract.ts");
}
export { localFilesOf, schemaProblem } from "./definition/schema-problem.ts";
export { followFlowFiles } from "./definition/follow-flow-files.ts";
export { schemaCopiesOf } from "./definition/schema-problem.ts";
export { schemaCopiesFolder } from "../rules/mod.ts";
export type { SilentKeys } from "./windows/silence-step.ts";
export { heldFileOf } from "./definition/held-file.ts";
