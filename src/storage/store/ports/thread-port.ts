import type { MessagePort } from "node:worker_threads";
import { AkasaError, type AkasaErrorCode, errorDetail } from "../../../foundation/base/mod.ts";
import type { StorePort } from "./store-message.ts";

/** A {@link StorePort} over a message port between two threads. */
export class ThreadPort<Sent, Received> implements StorePort<Sent, Received> {
  onMessage: (message: Received) => void = () => {};
  readonly #port: MessagePort;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", (message: Received) => this.onMessage(message));
  }

  send(message: Sent, moved: readonly ArrayBuffer[] = []): void {
    this.#port.postMessage(message, [...moved]);
  }

  close(): void {
    this.#port.close();
  }
}

/** An error as plain values. `code` is null unless it is an AkasaError. */
export interface PlainError {
  readonly code: AkasaErrorCode | null;
  readonly message: string;
}

/** Converts an error for another thread or node. */
export function plainError(error: unknown): PlainError {
  return { code: error instanceof AkasaError ? error.code : null, message: errorDetail(error) };
}

/** Rebuilds an error from {@link plainError}. */
export function errorOf({ code, message }: PlainError): Error {
  return code === null ? new Error(message) : new AkasaError(code, message);
}
