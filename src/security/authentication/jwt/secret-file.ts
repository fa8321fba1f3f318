import { createHash } from "node:crypto";

import { errors, jwtVerify, type JWTVerifyOptions } from "jose";

import {
  decodeText,
  readFileBytes,
  TruncationGuard,
  undecodable,
  WatchedFile,
  AkasaError,
} from "../../../foundation/base/mod.ts";
import { secretAlgorithms } from "./algorithms.ts";
import type { TokenKeyDependencies, TokenKeys, VerifiedToken } from "./token-keys.ts";

/** Minimum secret size: the 256 bits of the HS256 digest (RFC 7518 section 3.2). */
const secretBytesMin = 32;

const fileOptions = {
  missing: "secret file not found; create it with: openssl rand -out FILE 64",
  bytesMax: 1024 * 1024,
};

interface Secret {
  readonly bytes: Buffer;
  readonly fingerprint: string;
}

/**
 * A shared secret from a file, reloaded when it changes. The secret is the file's bytes without a trailing newline. If
 * the file is text with a BOM, surrounding whitespace or UTF-16 encoding, the trimmed UTF-8 text is accepted too,
 * because the issuer probably uses that form.
 */
export class SecretFile implements TokenKeys {
  readonly algorithms: typeof secretAlgorithms = secretAlgorithms;
  readonly #file: WatchedFile<readonly Secret[]>;

  private constructor(file: WatchedFile<readonly Secret[]>) {
    this.#file = file;
  }

  /** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` if it is too short */
  static async open(path: string, services: TokenKeyDependencies): Promise<SecretFile> {
    const guard = new TruncationGuard(path);
    const options = {
      path,
      name: "secret for tokens",
      read: (): readonly Secret[] =>
        secretsIn(guard.check(readFileBytes(path, fileOptions)), path).map((bytes) => ({
          bytes,
          fingerprint: createHash("sha256").update(bytes).digest("base64"),
        })),
      fields: () => ({}),
      stays: "the previous contents",
      onChange: () => services.onChange?.(),
    };
    return new SecretFile(await WatchedFile.open(options, services));
  }

  async verify(token: string, options: JWTVerifyOptions): Promise<VerifiedToken> {
    const secrets = this.#file.content;
    for (const [index, { bytes, fingerprint }] of secrets.entries()) {
      try {
        return { claims: (await jwtVerify(token, bytes, options)).payload, fingerprint };
      } catch (error) {
        if (index + 1 === secrets.length || !(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }

  has(fingerprint: string): boolean {
    return this.#file.content.some((secret) => secret.fingerprint === fingerprint);
  }

  reload(): Promise<void> {
    return this.#file.reload();
  }

  close(): void {
    this.#file.close();
  }
}

/** Returns the raw secret, and its normalized text if that differs. */
function secretsIn(bytes: Buffer, path: string): readonly Buffer[] {
  const end = bytes.at(-1) === 0x0a ? (bytes.at(-2) === 0x0d ? -2 : -1) : bytes.length;
  const exact = bytes.subarray(0, end);
  // Normalize only a single line of printable characters, not random bytes.
  const line = decodeText(bytes).replace(/[\r\n]+$/, "");
  const text = line.trim();
  const isText = /^[\P{C}]+$/u.test(text) && !text.includes(undecodable);
  const size = /^[\x20-\x7e]+$/.test(line) ? line.length : exact.length;
  if (size < secretBytesMin) {
    throw new AkasaError(
      "file_malformed",
      `${path}: the secret has ${size} bytes, expected at least ${secretBytesMin}`,
    );
  }
  const normalized = isText ? Buffer.from(text) : exact;
  return normalized.equals(exact) || normalized.length < secretBytesMin ? [exact] : [normalized, exact];
}
