// The public subset of the flow layer's sink interface.
import type { TestContext } from "node:test";
import type { OptionSchemas, OptionValues } from "./plugin.ts";

/** The output of a flow for one message. */
export interface SinkRow {
  /** Identifies the message within its flow, and is stable across retries. */
  readonly id: number | bigint;
  /** The values of the sink's expressions, by name. */
  readonly values: Readonly<Record<string, unknown>>;
}

/** An open connection to a sink. It writes one batch at a time, in order. */
export interface SinkDriver {
  /**
   * Resolves when all rows are stored, except the returned rows, which become dead letters. After an error, the flow
   * closes the driver and retries the batch with a new driver: with backoff, or once a minute after a SetupError.
   */
  write(
    rows: readonly SinkRow[],
    signal: AbortSignal,
  ): Promise<readonly { readonly row: SinkRow; readonly reason: string }[]>;
  /** Closes the connection immediately, even during a write. */
  close(): void;
}

/** A connection type for flows. Its drivers run in the flow thread. */
export interface Sink<Connection extends OptionSchemas = OptionSchemas, Target extends OptionSchemas = OptionSchemas> {
  /** The keys of a connection file. */
  readonly connectionKeys: Connection;
  /** The keys of a flow's `to`, besides `connection`. */
  readonly targetKeys: Target;
  /** Returns the expressions that the flow evaluates for each row, by name. */
  expressions(target: OptionValues<Target>): Readonly<Record<string, string>>;
  /** Connects. `signal` aborts on a timeout. */
  open(settings: {
    readonly flow: string;
    readonly connection: OptionValues<Connection>;
    readonly target: OptionValues<Target>;
    readonly signal: AbortSignal;
  }): Promise<SinkDriver>;
  /** Connects, authenticates and disconnects, for `akasa connection test`. */
  test(settings: { readonly connection: OptionValues<Connection>; readonly signal: AbortSignal }): Promise<void>;
}

/** Returns the sink unchanged, and infers the types of its settings. */
export function defineSink<const Connection extends OptionSchemas, const Target extends OptionSchemas>(
  sink: Sink<Connection, Target>,
): Sink {
  return sink;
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
