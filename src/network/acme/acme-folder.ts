// The files of the automatic certificate. Listeners on all threads read them, and they outlive a restart.

import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { createPrivateKey } from "node:crypto";
import { fileSignature, isError, replaceFileAsync } from "../../foundation/base/mod.ts";
import type { AcmeConfig, AcmeFiles } from "../../foundation/config/mod.ts";
import { type AcmeState, type Challenge, issuedCertificateOf } from "./acme-state.ts";

/** The content of `state.json`. */
export interface SavedState extends AcmeState {
  /** A hash of the section `acme` at the time of writing. */
  readonly settings: string;
}

/** Writes the files with mode 600, each only if it differs or another program has touched it. */
export class AcmeFolder {
  readonly #files: AcmeFiles;
  readonly #stateFile: string;
  readonly #written = new Map<string, { readonly text: string; readonly signature: string }>();

  constructor(files: AcmeFiles) {
    this.#files = files;
    this.#stateFile = join(files.folder, "state.json");
  }

  /**
   * Returns null if nothing was saved.
   * @throws Error if the file is unreadable or damaged
   */
  async load(): Promise<SavedState | null> {
    const text = await readIfPresent(this.#stateFile);
    if (text === null) return null;
    try {
      const state = JSON.parse(text) as SavedState;
      createPrivateKey(state.accountKey);
      const certificate = state.certificate === null ? null : issuedCertificateOf(state.certificate.pem, []);
      return { ...state, certificate, attempts: state.attempts ?? null, order: null };
    } catch {
      // The error of the parser would quote a private key.
      throw new Error(`${this.#stateFile} is damaged`);
    }
  }

  /** Without a certificate in the state, listeners keep the certificate of earlier settings. */
  async save(state: SavedState): Promise<void> {
    await this.#write(this.#stateFile, JSON.stringify({ ...state, order: null }));
    if (state.certificate !== null) await this.#write(this.#files.certificateFile, state.certificate.pem);
  }

  /**
   * Returns the private key that listeners use, or null if there is no key of this type.
   * @throws Error if the file is unreadable or damaged, because a new key would lock out the devices that pin the key
   */
  async currentKey(type: AcmeConfig["key_type"]): Promise<string | null> {
    const pem = await readIfPresent(this.#files.certificateFile);
    if (pem === null) return null;
    const key = createPrivateKey(pem);
    return (key.asymmetricKeyType === "rsa") === (type === "rsa") ? key.export({ type: "pkcs8", format: "pem" }) : null;
  }

  /** Publishes the certificates of tls-alpn-01 to the listener that has the port. */
  saveChallenges(challenges: readonly Challenge[]): Promise<void> {
    const pairs = challenges.map(({ domain, response }) => [domain, response]);
    return this.#write(this.#files.challengesFile, JSON.stringify(pairs));
  }

  async #write(path: string, text: string): Promise<void> {
    const known = this.#written.get(path);
    if (known?.text === text && known.signature === (await fileSignature(path))) return;
    if ((await readIfPresent(path)) !== text) {
      await mkdir(this.#files.folder, { recursive: true, mode: 0o700 });
      await replaceFileAsync({ path, content: Buffer.from(text), expected: null, mode: 0o600 });
    }
    this.#written.set(path, { text, signature: await fileSignature(path) });
  }
}

async function readIfPresent(path: string): Promise<string | null> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if (isError(error) && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}
