import type { Readable, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";

import { decodeText, encodingOf } from "../../foundation/base/mod.ts";
import { CommandError } from "./report-error.ts";
import { ExitCode } from "./exit-code.ts";

/** Where a password comes from: a terminal, or a pipe or file. */
export interface PasswordSource {
  readonly input: Readable & { readonly isTTY?: boolean; setRawMode?(raw: boolean): unknown };
  /** The stream for prompts. Not standard output, which may be redirected. */
  readonly prompt: Writable;
}

/**
 * Prompts for a new password, twice and without echo. If the input is not a terminal, reads its first line instead.
 *
 * @throws CommandError if the password is empty, the two entries differ, or the user cancels.
 */
export async function askPassword(source: PasswordSource): Promise<Buffer> {
  const password = source.input.isTTY === true ? await promptTwice(source) : await firstLine(source.input);
  if (password.length === 0) throw new CommandError(ExitCode.usage, "the password is empty");
  return password;
}

/** Prompts for a token without echo. If the input is not a terminal, reads all of it: a token may be wrapped. */
export async function askToken(source: PasswordSource): Promise<string> {
  return source.input.isTTY === true ? promptHidden(source, "Token: ") : decodeText(await buffer(source.input));
}

async function firstLine(input: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of input) {
    const bytes = Buffer.from(chunk);
    chunks.push(bytes);
    if (bytes.includes(0x0a)) break;
  }
  const all = plain(Buffer.concat(chunks));
  const end = all.indexOf(0x0a);
  const line = end < 0 ? all : all.subarray(0, end);
  return line.at(-1) === 0x0d ? line.subarray(0, -1) : line;
}

/** Converts input with a BOM or in UTF-16 to plain UTF-8. Returns other input unchanged. */
function plain(bytes: Buffer): Buffer {
  const encoding = encodingOf(bytes);
  if (encoding === "utf-8") return bytes.subarray(bytes.indexOf("\uFEFF") === 0 ? 3 : 0);
  // The last character may be truncated, but it comes after the first line.
  return Buffer.from(decodeText(bytes.subarray(0, bytes.length & ~1)));
}

async function promptTwice(source: PasswordSource): Promise<Buffer> {
  const first = await promptHidden(source, "Password: ");
  const second = await promptHidden(source, "Repeat the password: ");
  if (first !== second) throw new CommandError(ExitCode.usage, "the two passwords differ; nothing was changed");
  return Buffer.from(first);
}

/** Reads one line from a terminal without echo. */
function promptHidden({ input, prompt }: PasswordSource, question: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  let text = "";
  const end = (finish: () => void): void => {
    input.off("data", onData);
    input.setRawMode?.(false);
    input.pause();
    prompt.write("\n");
    finish();
  };
  const onData = (chunk: Buffer): void => {
    for (const character of chunk.toString()) {
      if (character === "\r" || character === "\n") return end(() => resolve(text));
      // Ctrl-C and Ctrl-D: in raw mode they are characters and not signals.
      if (character === "\u0003" || character === "\u0004") {
        return end(() => reject(new CommandError(ExitCode.failure, "canceled; nothing was changed")));
      }
      if (character === "\u007f" || character === "\b") text = text.replace(/.$/su, "");
      else if (character === "\u0015") text = "";
      else text += character;
    }
  };
  prompt.write(question);
  input.setRawMode?.(true);
  input.on("data", onData);
  input.resume();
  return promise;
}
