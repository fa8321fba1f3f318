import type { KeySchema, KeySchemas } from "../../../foundation/config/mod.ts";
import { stepKinds } from "../definition/flow-files.ts";
import { flowSchema } from "../definition/flow-keys.ts";
import { connectionSchema, sinkTypes, targetSchema } from "../sinks/mod.ts";

/** The schemas from which a client generates its forms. */
export interface FlowSchemas {
  readonly flow: KeySchema;
  /** The keys that determine the kind of a step, each with the options that it allows. */
  readonly stepKinds: Readonly<Record<string, readonly string[]>>;
  /** The keys of a flow's `to`, by the type of its connection. */
  readonly sinks: KeySchemas;
  /** The keys of a connection, by its type. */
  readonly connections: KeySchemas;
}

/** The schemas that validate flow and connection files. */
export function flowSchemas(): FlowSchemas {
  const sinks = Object.fromEntries(sinkTypes().map((type) => [type, targetSchema(type)]));
  return { flow: flowSchema, stepKinds, sinks, connections: connectionSchema().properties ?? {} };
}
