// Reads and validates a complete backup. The file is untrusted input.

import { createReadStream } from "node:fs";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { AkasaError, isError, systemReason } from "../../../foundation/base/mod.ts";
import { exportText } from "../export-text.ts";
import { backupEnd, backupHead, type FileLine, isFileLine, isManifest, type Manifest } from "./backup-format.ts";

/** Reads the parts of a backup in their order. Methods throw AkasaError `file_malformed` and `file_unreadable`. */
export class BackupReader implements AsyncDisposable {
  readonly #file: string;
  readonly #lines: AsyncGenerator<string>;
  /** The first line after the files. */
  #afterFiles = "";

  /** @param file the path of the backup, or with `given` its name in errors */
  constructor(file: string, given?: Buffer) {
    this.#file = file;
    this.#lines = this.#read(given);
  }

  async manifest(): Promise<Manifest> {
    const head = await this.#next();
    if (head !== backupHead) {
      const isNewer = head.startsWith('{"kind":"akasa-backup"');
      throw isNewer ? this.#malformed("was written by a newer version of Akasa") : this.#notComplete();
    }
    const manifest = parsed(await this.#next());
    if (!isManifest(manifest)) throw this.#malformed("has an invalid manifest");
    return manifest;
  }

  async *files(): AsyncGenerator<FileLine> {
    for (;;) {
      const text = await this.#next();
      if (!text.startsWith('{"kind":"file"')) {
        this.#afterFiles = text;
        return;
      }
      const line = parsed(text);
      if (!isFileLine(line)) throw this.#malformed("has an invalid entry for a file");
      yield line;
    }
  }

  /** Yields the export. The checksum of the whole backup is verified before the iteration ends. */
  async *store(): AsyncGenerator<string> {
    const first = this.#afterFiles;
    yield first;
    yield* this.#lines;
  }

  /** Reads to the end, so that the checksum is verified even if the store is not needed. */
  async skipStore(): Promise<void> {
    let last = "";
    for await (const line of this.store()) if (line !== "") last = line;
    if (!last.startsWith(backupEnd.slice(0, -1))) throw this.#malformed("is truncated");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lines.return(undefined);
  }

  async #next(): Promise<string> {
    const next = await this.#lines.next();
    if (next.done === true) throw this.#malformed("is truncated");
    return next.value;
  }

  async *#read(given?: Buffer): AsyncGenerator<string> {
    let hasBegun = false;
    try {
      const source = given === undefined ? createReadStream(this.#file) : Readable.from(given);
      // An error of either stream ends the iteration with that error.
      for await (const line of exportText(pipeline(source, createGunzip(), () => {}))) {
        hasBegun = true;
        yield line;
      }
    } catch (error) {
      const code = isError(error) && "code" in error ? String(error.code) : "";
      if (code === "ENOENT") throw new AkasaError("file_missing", `${this.#file}: no such file`);
      if (!code.startsWith("Z_") && !(error instanceof AkasaError)) {
        throw new AkasaError("file_unreadable", `${this.#file}: cannot be read (${systemReason(error)})`);
      }
      if (code === "Z_BUF_ERROR") throw this.#malformed("is truncated");
      throw hasBegun ? this.#malformed("is damaged") : this.#notComplete();
    }
  }

  #notComplete(): AkasaError {
    const advice = "an export, or a backup without --complete, is restored with akasa import";
    return this.#malformed(`is damaged, or is not a complete backup; ${advice}`);
  }

  #malformed(problem: string): AkasaError {
    return new AkasaError("file_malformed", `${this.#file}: ${problem}`);
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message would quote a secret.
    return null;
  }
}
