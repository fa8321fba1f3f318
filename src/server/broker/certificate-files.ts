// Finds and reads the certificates that a broker uses, apart from those that its listeners present.

import { X509Certificate } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join, parse, resolve } from "node:path";
import { fileSignature, nextTurn, readPemFile, readTextFile, withoutSystemEntries } from "../../foundation/base/mod.ts";
import {
  type Config,
  connectionFileReferences,
  type FileReference,
  namedAuthenticators,
  readYaml,
  tlsListeners,
} from "../../foundation/config/mod.ts";
import type { CertificateUse } from "../shard/mod.ts";

/** A PEM file, or a directory of CA certificates. */
export interface CertificateFile {
  readonly use: CertificateUse;
  /** The listener, connection or authenticator, or else `cluster` or `acme`. */
  readonly name: string;
  readonly file: string;
}

/** A file with its expiry, in milliseconds since 1970. */
export type DatedFile = CertificateFile & { readonly expiresAt: number };

/** More CAs than this are a public trust store, in which some unused root has always expired. */
const privateAuthoritiesMax = 50;
const connectionBytesMax = 1024 * 1024;

/** Parses each file once per change. Files that are unreadable are left out; their users report them. */
export class CertificateFiles {
  #cache = new Map<string, { readonly signature: string; readonly value: unknown }>();
  #used = new Set<string>();

  /** The certificates between nodes. */
  ofCluster({ cluster }: Config): Promise<DatedFile[]> {
    const tls = cluster?.tls ?? null;
    if (tls === null) return Promise.resolve([]);
    return this.#dated([
      { use: "cluster", name: "cluster", file: tls.cert_file },
      { use: "cluster_ca", name: "cluster", file: tls.ca_file },
    ]);
  }

  /** The certificates that are read again when they change, or for each connection. */
  async ofOthers(config: Config): Promise<DatedFile[]> {
    this.#used = new Set();
    const files = [...filesInConfig(config), ...(await this.#filesOfConnections(config.flows_dir))];
    const dated = await this.#dated(files);
    this.#cache = new Map([...this.#cache].filter(([key]) => this.#used.has(key)));
    return dated;
  }

  async #filesOfConnections(directory: string | null): Promise<CertificateFile[]> {
    if (directory === null) return [];
    const files: CertificateFile[] = [];
    for (const path of await entriesOf(join(directory, "connections"), /\.ya?ml$/)) {
      const references = await this.#cached(path, () =>
        connectionFileReferences(readYaml(readTextFile(path, { bytesMax: connectionBytesMax })).values),
      );
      files.push(...filesOf(references ?? [], "flow", parse(path).name, directory));
    }
    return files;
  }

  async #dated(files: readonly CertificateFile[]): Promise<DatedFile[]> {
    const dated: DatedFile[] = [];
    for (const entry of files) {
      const inside = await entriesOf(entry.file, /\.(?:pem|crt|cer|\d+)$/i);
      const certificates: Dates[] = [];
      for (const path of inside.length > 0 ? inside : [entry.file]) {
        certificates.push(...((await this.#cached(path, () => datesIn(path))) ?? []));
      }
      if (certificates.length === 0) continue;
      const expiresAt = entry.use.endsWith("_ca") ? expiryOfAuthorities(certificates) : earliest(certificates);
      dated.push({ ...entry, expiresAt });
    }
    return dated;
  }

  async #cached<Value>(path: string, read: () => Value | Promise<Value>): Promise<Value | null> {
    this.#used.add(path);
    const signature = await fileSignature(path);
    const known = this.#cache.get(path);
    if (known?.signature === signature) return known.value as Value | null;
    const value = await Promise.resolve()
      .then(read)
      .catch(() => null);
    this.#cache.set(path, { signature, value });
    return value;
  }
}

interface Dates {
  readonly subject: string;
  readonly expiresAt: number;
}

async function datesIn(path: string): Promise<Dates[]> {
  const dates: Dates[] = [];
  for (const [block] of readPemFile(path).matchAll(
    /-----BEGIN ((?:TRUSTED )?CERTIFICATE)-----[^-]+-----END \1-----/g,
  )) {
    const { subject, validToDate } = new X509Certificate(block);
    // A bundle can have thousands of certificates, and clients may share this thread.
    if (dates.push({ subject, expiresAt: validToDate.getTime() }) % 16 === 0) await nextTurn();
  }
  return dates;
}

function earliest(certificates: readonly Dates[]): number {
  return certificates.reduce((first, { expiresAt }) => Math.min(first, expiresAt), Infinity);
}

function latest(certificates: readonly Dates[]): number {
  return certificates.reduce((last, { expiresAt }) => Math.max(last, expiresAt), -Infinity);
}

/** A CA counts with its newest certificate, so that a renewed CA does not warn about its predecessor. */
function expiryOfAuthorities(certificates: readonly Dates[]): number {
  const authorities = Map.groupBy(certificates, ({ subject }) => subject);
  if (authorities.size > privateAuthoritiesMax) return latest(certificates);
  return Math.min(...Array.from(authorities.values(), latest));
}

function filesInConfig(config: Config): CertificateFile[] {
  const ofListeners = tlsListeners(config.listeners, null).flatMap(({ name, tls: { files } }) => {
    const authorities = new Set([files.caFile, ...Object.values(files.tenantIssuers ?? {})]);
    return [...authorities].flatMap((file): CertificateFile[] =>
      file === null ? [] : [{ use: "listener_ca", name, file }],
    );
  });
  const ofAuthenticators = namedAuthenticators(config).flatMap(({ name, from }) =>
    filesOf(connectionFileReferences(from), "authenticator", name, "."),
  );
  const file = config.acme?.ca_file ?? null;
  return [
    ...ofListeners,
    ...ofAuthenticators,
    ...(file === null ? [] : [{ use: "acme_ca", name: "acme", file } as const]),
  ];
}

function filesOf(
  references: readonly FileReference[],
  owner: "flow" | "authenticator",
  name: string,
  directory: string,
): CertificateFile[] {
  return references.flatMap(({ role, file }): CertificateFile[] => {
    if (role === "cert_file") return [{ use: `${owner}_client`, name, file: resolve(directory, file) }];
    return role === "ca_file" || role === "ca_dir"
      ? [{ use: `${owner}_ca`, name, file: resolve(directory, file) }]
      : [];
  });
}

/** Returns nothing if the path is not a readable directory. */
async function entriesOf(folder: string, pattern: RegExp): Promise<string[]> {
  const names = withoutSystemEntries(await readdir(folder).catch(() => []));
  return names.filter((name) => pattern.test(name)).map((name) => join(folder, name));
}
