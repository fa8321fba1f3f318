import { sourceBridgeOf } from "../bridge/mqtt-settings.ts";
import type { FlowDefinition } from "./flow-definition.ts";

/** True if a flow's messages wait in a queue on this broker. The messages of the other flows wait at their sources. */
export function hasQueue(definition: FlowDefinition): boolean {
  return definition.source === null || sourceBridgeOf(definition) !== null;
}
