import type { SinkType } from "../../src/processing/flow/mod.ts";
import { Kafka, usualJvm } from "../../test/kit/kafka.ts";
import { Mariadb } from "../../test/kit/mariadb.ts";
import { Postgresql } from "../../test/kit/postgresql.ts";
import { SkipTest } from "../../test/kit/skip-test.ts";
import { TestAuthority } from "../../test/kit/test-certificates.ts";

/** A local server that a flow can write to. */
export interface FlowSink extends AsyncDisposable {
  readonly system: SinkType;
  readonly connection: Readonly<Record<string, unknown>>;
  /** `to` of the flow, without the connection. */
  readonly target: Readonly<Record<string, unknown>>;
}

const values = { id: "id", topic: "topic", size: "size", at: "at" };

const sinks: Readonly<Record<string, () => Promise<FlowSink>>> = {
  async mysql() {
    const server = await Mariadb.start();
    await server.query("CREATE TABLE plant.t (id BIGINT PRIMARY KEY, topic VARCHAR(100), size INT, at DATETIME(3))");
    const connection = { port: server.port, database: "plant", user: "akasa", password: "it's secret" };
    return sink("mysql", connection, { table: "plant.t", values }, server);
  },
  async postgresql() {
    const server = await Postgresql.start();
    await server.query("CREATE TABLE t (id bigint PRIMARY KEY, topic text, size int, at timestamptz)");
    const connection = { port: server.port, database: "postgres", user: "akasa" };
    return sink("postgresql", connection, { table: "t", values }, server);
  },
  async kafka() {
    using authority = new TestAuthority();
    const server = await Kafka.start(authority, usualJvm);
    return sink("kafka", { brokers: [server.broker] }, { topic: "'t'" }, server);
  },
};

function sink(
  system: SinkType,
  connection: FlowSink["connection"],
  target: FlowSink["target"],
  server: AsyncDisposable,
): FlowSink {
  return { system, connection, target, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

export const sinkNames: readonly string[] = Object.keys(sinks);

/** Starts a server. Prints a notice and returns null if the server is not installed. */
export async function openSink(name: string): Promise<FlowSink | null> {
  const open = sinks[name];
  if (open === undefined) throw new Error(`no sink ${name}: there are ${sinkNames.join(", ")}`);
  try {
    return await open();
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    process.stdout.write(`${name}: left out: ${error.message}\n`);
    return null;
  }
}
