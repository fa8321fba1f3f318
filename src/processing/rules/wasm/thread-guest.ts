// Runs an expensive module in its own thread, so that only the publishers of its messages wait for it.
import { Worker } from "node:worker_threads";

import {
  AkasaError,
  assert,
  errorDetail,
  type Fault,
  FaultLogger,
  type LogFields,
  type WatchedFileDependencies,
} from "../../../foundation/base/mod.ts";
import { PendingCalls } from "../../../foundation/async/mod.ts";
import { bufferOf } from "../decoders/decoded-value.ts";
import { GuestTrap, type TrapReason } from "./guest.ts";
import type { GuestMessage, GuestResult } from "./guest-message.ts";
import type { LiveGuestOptions } from "./live-guest.ts";
import { type ModuleVersion, readModule } from "./read-module.ts";

/** The `workerData` of a module's thread. */
export interface GuestThreadData {
  readonly options: LiveGuestOptions;
  /** Null if the thread must read the module. */
  readonly version: ModuleVersion | null;
}

/** A request to a module's thread, which handles requests in order. */
export type GuestRequest =
  | { readonly kind: "run"; readonly message: GuestMessage }
  | { readonly kind: "takeOver"; readonly state: Uint8Array | null }
  | { readonly kind: "handOver" | "reload" | "flush" };

/** The response to a {@link GuestRequest}. */
export type GuestResponse =
  | { readonly kind: "results"; readonly results: readonly GuestResult[] | null }
  | { readonly kind: "state"; readonly state: Uint8Array | null }
  | { readonly kind: "trap"; readonly reason: TrapReason; readonly message: string; readonly summary: string }
  | { readonly kind: "done" };

/** A message from a module's thread. */
export type GuestEvent =
  | { readonly kind: "response"; readonly id: number; readonly response: GuestResponse }
  | { readonly kind: "version"; readonly digest: string; readonly dataDigest: string }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly text: string;
      readonly fields: LogFields | undefined;
      /** The current faults of the thread. Every change of them is logged. */
      readonly faults: readonly Fault[];
    };

const program = new URL(`./guest-thread.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);

/** A `LiveGuest` in a worker thread. The thread starts with the first request, and again after it has crashed. */
export class ThreadGuest {
  readonly #options: LiveGuestOptions;
  readonly #calls = new PendingCalls<GuestResponse>();
  /** The validated module, until the thread takes it. */
  #version: ModuleVersion | null;
  #digests: Pick<ModuleVersion, "digest" | "dataDigest">;
  #services: WatchedFileDependencies | null = null;
  #worker: Worker | null = null;
  /** Requests wait for this promise, so that the previous version's state arrives before any message. */
  #stateArrival: Promise<unknown> = Promise.resolve();
  #pendingCount = 0;
  #isClosed = false;

  private constructor(options: LiveGuestOptions, version: ModuleVersion) {
    this.#options = options;
    this.#version = version;
    this.#digests = { digest: version.digest, dataDigest: version.dataDigest };
  }

  /** Validates the module without starting its thread. @throws AkasaError if it cannot be read or is invalid */
  static async open(options: LiveGuestOptions): Promise<ThreadGuest> {
    return new ThreadGuest(options, await readModule(options, null));
  }

  get digest(): string {
    return this.#digests.digest;
  }

  get dataDigest(): string {
    return this.#digests.dataDigest;
  }

  /** Starts the thread, which watches the files. @throws AkasaError if the thread fails to start */
  async watch(services: WatchedFileDependencies): Promise<void> {
    this.#services = services;
    const response = await this.#call({ kind: "flush" });
    if (response.kind === "trap") throw new AkasaError("file_unreadable", `${this.#options.file}: ${response.message}`);
  }

  /** Checks the files for changes immediately. */
  async reload(): Promise<void> {
    await this.#call({ kind: "reload" });
  }

  /** Resolves when all earlier requests are complete. */
  async ready(): Promise<void> {
    await this.#call({ kind: "flush" });
  }

  /** Stops the thread after its waiting messages. */
  close(): void {
    this.#report([]);
    this.#isClosed = true;
    this.#releaseIfIdle();
  }

  /** Copies the message before it returns. Resolves with null if the message passes. Rejects with a GuestTrap. */
  async run(given: GuestMessage): Promise<readonly GuestResult[] | null> {
    // A view would send its whole buffer to the thread.
    const copyOf = (view: Buffer): Buffer => Buffer.from(new Uint8Array(view).buffer);
    const payload = copyOf(given.payload.subarray(given.payloadStart, given.payloadEnd));
    const message = {
      ...given,
      payload,
      payloadStart: 0,
      payloadEnd: payload.length,
      properties: copyOf(given.properties),
    };
    const response = await this.#call({ kind: "run", message });
    if (response.kind === "trap") throw new GuestTrap(response.reason, response.message, response.summary);
    assert(response.kind === "results", "a message has results or a trap");
    return (
      response.results?.map((result) => ({ ...result, payload: result.payload && bufferOf(result.payload) })) ?? null
    );
  }

  /** Takes the module's state after its waiting messages. Resolves with null if there is none. */
  async handOver(): Promise<Uint8Array | null> {
    const response = await this.#call({ kind: "handOver" });
    return response.kind === "state" ? response.state : null;
  }

  takeOver(state: Uint8Array | null | Promise<Uint8Array | null>): void {
    const earlier = this.#stateArrival;
    this.#stateArrival = this.#counted(async () => {
      await earlier;
      return this.#send({ kind: "takeOver", state: await state });
    });
  }

  #call(request: GuestRequest): Promise<GuestResponse> {
    return this.#counted(() => this.#stateArrival.then(() => this.#send(request)));
  }

  /** Keeps the thread and the process alive during a request. */
  async #counted(request: () => Promise<GuestResponse>): Promise<GuestResponse> {
    if (this.#pendingCount++ === 0) this.#worker?.ref();
    const response = await request().catch(crashOf);
    this.#pendingCount--;
    this.#releaseIfIdle();
    return response;
  }

  #send(request: GuestRequest): Promise<GuestResponse> {
    return this.#calls.call((id) => (this.#worker ??= this.#start()).postMessage([id, request]));
  }

  #report(faults: readonly Fault[]): void {
    if (this.#services !== null && !this.#isClosed) FaultLogger.report(this.#services.logger, this, faults);
  }

  #releaseIfIdle(): void {
    if (this.#pendingCount > 0) return;
    this.#worker?.unref();
    if (!this.#isClosed) return;
    void this.#worker?.terminate();
    this.#worker = null;
  }

  #start(): Worker {
    const workerData: GuestThreadData = { options: this.#options, version: this.#version };
    const image = this.#version?.image ?? null;
    this.#version = null;
    const transferList = image === null ? [] : [image.blocks.buffer as ArrayBuffer];
    const worker = new Worker(program, { workerData, transferList, execArgv: [], env: {} });
    const fail = (error: unknown): void => {
      if (this.#worker !== worker) return;
      this.#worker = null;
      this.#calls.rejectAll(error);
    };
    worker.on("message", (event: GuestEvent) => {
      if (event.kind === "response") this.#calls.resolve(event.id, event.response);
      else if (event.kind === "version") this.#digests = event;
      else {
        this.#services?.logger[event.level](event.text, event.fields);
        this.#report(event.faults);
      }
    });
    return worker.on("error", fail).on("exit", (code) => fail(`exit code ${code}`));
  }
}

function crashOf(error: unknown): GuestResponse {
  const summary = "the module's thread has crashed";
  return { kind: "trap", reason: "trap", message: `${summary}: ${errorDetail(error)}`, summary };
}
