/**
 * The rule engine, and what rules and flows share: CEL expressions, WebAssembly modules and ONNX models. A broker
 * loads this layer only if it has a rule or a flow.
 */
export { birthLimits, type BirthRecord, BirthTable, type SequenceCheck } from "./decoders/birth-table.ts";
export { mapOf, memoryOf } from "./decoders/decoded-value.ts";
export { type Decoded, Decoder } from "./decoders/decoder.ts";
export { type Format, formatsOf, protoFilesOf } from "./decoders/formats.ts";
export type { SparkplugProblem } from "./decoders/sparkplug-problems.ts";
export { rebirthPayload } from "./decoders/sparkplug-schema.ts";
export { typeNameOf } from "./decoders/sparkplug-values.ts";
export { birthTopicOf, certificatesPrefix, type MessageContext, sparkplugTopicOf } from "./decoders/sparkplug.ts";
export { bytesPerValue, TooManyValues, ValueLimit } from "./decoders/value-limit.ts";
export { isCausedByNull, isWrongType } from "./expressions/evaluation-error.ts";
export { type Expression, Expressions } from "./expressions/expressions.ts";
export {
  MessageNames,
  type NamedMessage,
  namesOfMessage,
  type NamesOrigin,
  UnknownUserName,
  unknownUserName,
} from "./expressions/message-names.ts";
export type { PayloadMember } from "./expressions/payload-member.ts";
export { payloadOf, plainValue, presentValue } from "./expressions/plain-value.ts";
export { aliasOf, variableOf } from "./expressions/selected-names.ts";
export { childrenOf, nodesOf, variablesOf } from "./expressions/syntax-tree.ts";
export { type TimeOptions, TimeReader } from "./expressions/time-reader.ts";
export { TimeZone } from "./expressions/time-zones.ts";
export { ExactTime, parseTime } from "./expressions/time-value.ts";
export { changeVersion, type ReplaceableFile, type VersionedFiles } from "./file-versions.ts";
export { LiveModel, modelDefaults, type ModelForce, type ModelOptions } from "./models/live-model.ts";
export { inputErrorOf, type ModelExpressions, outputVariables } from "./models/model-expressions.ts";
export { missingRuntime } from "./models/model-version.ts";
export { type Score, type Scored, StepScorer } from "./models/step-scorer.ts";
export { resultLine, ShadowComparison, type ShadowStats, shownPayload } from "./shadow-comparison.ts";
export type { GuestResult } from "./wasm/guest-message.ts";
export { GuestTrap } from "./wasm/guest.ts";
export { LiveGuest, type LiveGuestOptions } from "./wasm/live-guest.ts";
export { RuleHooks } from "./engine/rule-hooks.ts";
export { fuelPerByteDefault, ruleFuelDefault, ruleTimeDefault } from "./wasm/module-limits.ts";
export { watchProtoFiles } from "./decoders/watch-proto-files.ts";
export { schemaCopiesFolder, schemaCopyOf } from "./decoders/schema-copy.ts";
