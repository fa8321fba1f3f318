// The files that a key replacement writes. Names with a dot stay out of backups and joins.
import { generateKeyPair } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { assert, replaceFile, syncDirectorySync } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, type ClusterConfig } from "../../../foundation/config/mod.ts";
import { authorityFiles } from "../../../network/ca/mod.ts";
import type { NodeTls } from "../peer/node-tls.ts";

/** The private keys that a machine has generated for a round, as PEM. */
export interface PendingKeys {
  readonly round: string;
  readonly key: string;
  /** Null on a witness. */
  readonly transportKey: string | null;
}

/** The first certificate of `ca` belongs to `caKey`. Without `caKey`, that file stays as it is. */
type KeySet = NodeTls & { readonly caKey?: string };

/** The key files of a machine whose certificate is from the cluster CA. */
export class KeyFiles {
  readonly folder: string;
  readonly #cluster: ClusterConfig;
  readonly #pending: string;
  readonly #journal: string;

  constructor({ data_dir, cluster }: { readonly data_dir: string; readonly cluster: ClusterConfig }) {
    this.folder = clusterCaFolderOf(data_dir);
    this.#cluster = cluster;
    this.#pending = join(this.folder, ".pending");
    this.#journal = join(this.folder, ".installing");
  }

  /** Returns the same keys for the same round, also after a restart. */
  async pendingKeys(round: string): Promise<PendingKeys> {
    const saved = readJson(this.#pending) as PendingKeys | null;
    if (saved?.round === round) return saved;
    const generate = promisify(generateKeyPair);
    const pem = { type: "pkcs8", format: "pem" } as const;
    const key = (await generate("ec", { namedCurve: "P-256" })).privateKey.export(pem);
    const transport = this.#cluster.witness ? null : await generate("rsa", { modulusLength: 2048 });
    const pending = { round, key, transportKey: transport?.privateKey.export(pem) ?? null };
    write(this.#pending, JSON.stringify(pending));
    return pending;
  }

  deletePendingKeys(): void {
    rmSync(this.#pending, { force: true });
  }

  /** Replaces the files together: after a crash, {@link finishInstall} writes the rest. */
  install(keys: KeySet): void {
    write(this.#journal, JSON.stringify(keys));
    this.finishInstall();
  }

  /** Call before the files are first read. */
  finishInstall(): void {
    const keys = readJson(this.#journal) as KeySet | null;
    if (keys === null) return;
    const { tls } = this.#cluster;
    assert(tls !== null, "the cluster CA is used for TLS");
    write(tls.ca_file, keys.ca);
    write(tls.cert_file, keys.cert);
    write(tls.key_file, keys.key);
    if (keys.caKey !== undefined) write(authorityFiles(this.folder).keyFile, keys.caKey);
    rmSync(this.#journal);
    syncDirectorySync(this.folder);
  }
}

function readJson(path: string): unknown {
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : null;
}

function write(path: string, text: string): void {
  replaceFile({ path, content: Buffer.from(text), expected: null });
}
