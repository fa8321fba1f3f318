import assert from "node:assert/strict";
import { type HttpServer, type Reply, type ServedRequest, startHttpServer } from "../../kit/http-server.ts";
import { eventually } from "../cluster/cluster-processes.ts";

/** A message in the default format of the HTTP sink. */
export interface SinkRow {
  readonly id: number;
  readonly topic: string;
  readonly at: string;
  readonly payload: string;
}

/** An HTTP server that stores the messages of several flows, each under its own path. */
export class FlowSink implements AsyncDisposable {
  /** By flow: the error status with which its requests are rejected. */
  readonly statuses: Map<string, number> = new Map();
  readonly #rows = new Map<string, SinkRow[]>();
  readonly #stalls = new Map<string, { readonly count: number; readonly resolve: () => void }>();
  #server: HttpServer | null = null;

  static async start(): Promise<FlowSink> {
    const sink = new FlowSink();
    sink.#server = await startHttpServer((request) => sink.#reply(request));
    return sink;
  }

  /** The contents of `connections/sink.yaml`. */
  get connection(): string {
    return JSON.stringify({ http: { url: this.#server?.url } });
  }

  /** The value of a flow's `to`. */
  targetOf(flow: string): object {
    return { connection: "sink", path: `/${flow}` };
  }

  rowsOf(flow: string): readonly SinkRow[] {
    return this.#rows.get(flow) ?? [];
  }

  payloadsOf(flow: string): string[] {
    return this.rowsOf(flow).map(({ payload }) => payload);
  }

  /** The payloads that a table with a unique key on `id` would hold. */
  distinctOf(flow: string): string[] {
    return [...new Map(this.rowsOf(flow).map(({ id, payload }) => [id, payload])).values()];
  }

  /** Waits until the flow has written exactly these payloads. */
  receives(flow: string, payloads: readonly string[]): Promise<void> {
    return eventually(() => assert.deepEqual(this.payloadsOf(flow), payloads));
  }

  /** Stores the batch that reaches `count` messages without confirming it, and then resolves. */
  stallAfter(flow: string, count: number): Promise<void> {
    return new Promise((resolve) => void this.#stalls.set(flow, { count, resolve }));
  }

  #reply({ path, body }: ServedRequest): Reply {
    const flow = path.slice(1);
    const status = this.statuses.get(flow);
    if (status !== undefined) return { status, body: "" };
    const rows = [...this.rowsOf(flow), ...(JSON.parse(body) as SinkRow[])];
    this.#rows.set(flow, rows);
    const stall = this.#stalls.get(flow);
    if (stall === undefined || rows.length < stall.count) return { body: "" };
    this.#stalls.delete(flow);
    stall.resolve();
    return null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.[Symbol.asyncDispose]();
  }
}
