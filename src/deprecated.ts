// Exported names of earlier releases. docs/guide/upgrading.md lists their replacements.
import { AkasaError, type AkasaErrorCode } from "./foundation/base/mod.ts";
import type { EmbeddedStats, FlowStatus } from "./server/broker/mod.ts";
import type { OperationArgs, OperationName } from "./server/operations/mod.ts";

/** @deprecated Use `AkasaError`, which is the same class. */
export const WorldError: typeof AkasaError = AkasaError;

/** @deprecated Use `AkasaError`. */
export type WorldError = AkasaError;

/** @deprecated Use `AkasaErrorCode`. */
export type WorldErrorCode = AkasaErrorCode;

/** @deprecated Use `BrokerStats`. */
export type BrokerReading = EmbeddedStats;

/** @deprecated Use `FlowStatus`. */
export type FlowReading = FlowStatus;

/** @deprecated Use `OperationArgs`. */
export type WordsOf<Name extends OperationName> = OperationArgs<Name>;
