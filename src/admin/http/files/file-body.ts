import type { FastifyInstance } from "fastify";
import { wrongField } from "../problem.ts";

/** Maximum size of a WebAssembly module. */
export const fileBytesMax: number = 64 * 1024 * 1024;

/** The content types accepted for uploads. */
export const fileTypes: readonly string[] = [
  "application/wasm",
  "application/octet-stream",
  "application/yaml",
  "text/yaml",
];

/** Accepts file uploads as request bodies in all routes of this Fastify scope. */
export function takeFiles(api: FastifyInstance): void {
  api.addContentTypeParser([...fileTypes], { parseAs: "buffer", bodyLimit: fileBytesMax }, (_request, body, parsed) =>
    parsed(null, body),
  );
  api.addHook("onRequest", async ({ method, headers }) => {
    // `curl -T FILE` sends no content type.
    const hasBody = headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0;
    if (method === "PUT" && hasBody) headers["content-type"] ??= "application/octet-stream";
  });
}

/** @throws Problem if the body was not sent as a file */
export function fileIn(body: unknown): Uint8Array {
  if (Buffer.isBuffer(body)) return Uint8Array.from(body);
  throw wrongField("body", `a file, sent as one of ${fileTypes.join(", ")}`);
}
