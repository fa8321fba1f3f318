// Defines and tests the sink of a plugin.
import type { TestContext } from "node:test";
import type { ExpressionText, Sink, SinkKeys, SinkValues } from "../../processing/sink/mod.ts";

export type { Sink, SinkDriver, SinkRow } from "../../processing/sink/mod.ts";

/** Returns the sink unchanged, and infers the types of its settings. */
export function defineSink<const Connection extends SinkKeys, const Target extends SinkKeys>(
  sink: Sink<Connection, Target, SinkValues<Connection>, SinkValues<Target>, ExpressionText>,
): Sink {
  return sink as unknown as Sink;
}

/** A running server for {@link testSink}. A test that needs a missing function is skipped. */
export interface SinkServer {
  readonly connection: Readonly<Record<string, unknown>>;
  readonly target: Readonly<Record<string, unknown>>;
  /** True if a row that is written twice is stored once. */
  readonly deduplicates?: boolean;
  /** A payload that the sink rejects permanently. */
  readonly refusedPayload?: string;
  /** Returns the field `number` of each stored JSON payload, in stored order. */
  read(): Promise<readonly number[]>;
  /** Kills the server with SIGKILL. */
  kill?(): Promise<void>;
  /** Shuts the server down. */
  stop?(): Promise<void>;
  /** Starts the server again with its data. */
  run?(): Promise<void>;
  /** Suspends or resumes the server. */
  hang?(isHung: boolean): Promise<void> | void;
  /** Makes the server reject writes for lack of space, or accept them again. */
  setFull?(isFull: boolean): Promise<void>;
}

/** Runs the delivery contract of the built-in sinks against a sink, as subtests of a node:test test. */
export async function testSink(t: TestContext, sink: Sink, server: SinkServer): Promise<void> {
  const { loadSinkSuite } = await import("../../processing/flow/mod.ts");
  const { runDeliveryContract } = await loadSinkSuite();
  const traits = { isExact: server.deduplicates ?? false, refused: server.refusedPayload ?? null };
  await runDeliveryContract(t, sink, traits, server);
}
