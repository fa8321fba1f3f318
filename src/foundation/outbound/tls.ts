// The `tls` section that all connection types share, and its translation to the options of node:tls.
import { readdirSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
// The functions are loaded on first use, because every embedded broker imports this layer.
import type { ConnectionOptions } from "node:tls";
import { readPemFile, AkasaError, systemReason, withoutSystemEntries } from "../base/mod.ts";
import { SetupError } from "./setup-error.ts";

/** The `tls` section of a connection. */
export interface TlsSettings {
  readonly ca_file: string | null;
  readonly ca_dir: string | null;
  readonly system_ca: boolean;
  readonly cert_file: string | null;
  readonly key_file: string | null;
  readonly server_name: string | null;
  readonly alpn: readonly string[];
}

/** Options for `tls.connect`. */
export interface TlsOptions extends Pick<ConnectionOptions, "checkServerIdentity"> {
  readonly servername?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly ALPNProtocols?: string[];
}

/** Common extensions of certificates, and the names that `openssl rehash` creates. */
const certificateName = /\.(?:pem|crt|cer|\d+)$/i;

const certificateBlock = /-----BEGIN ((?:TRUSTED )?CERTIFICATE)-----[^-]+-----END \1-----/g;

/**
 * Reads the current certificate and key files.
 * @throws SetupError if a file cannot be read, or if a configured CA source has no certificate
 */
export function readTls(tls: TlsSettings): TlsOptions {
  const authorities = [
    ...(tls.ca_file === null ? [] : [read(tls.ca_file)]),
    ...(tls.ca_dir === null ? [] : readFolder(tls.ca_dir)),
    ...(tls.system_ca ? systemAuthorities() : []),
  ];
  return {
    ...(authorities.length === 0 ? {} : { ca: authorities.join("\n") }),
    ...(tls.cert_file === null ? {} : { cert: read(tls.cert_file) }),
    ...(tls.key_file === null ? {} : { key: read(tls.key_file) }),
    ...(tls.server_name === null ? {} : identityOptions(tls.server_name)),
    ...(tls.alpn.length === 0 ? {} : { ALPNProtocols: [...tls.alpn] }),
  };
}

function identityOptions(name: string): TlsOptions {
  return {
    // RFC 6066 does not allow an IP address as SNI.
    ...(isIP(name) === 0 ? { servername: name } : {}),
    checkServerIdentity: (_host, certificate) =>
      process.getBuiltinModule("node:tls").checkServerIdentity(name, certificate),
  };
}

function systemAuthorities(): readonly string[] {
  const certificates = process.getBuiltinModule("node:tls").getCACertificates("system");
  if (certificates.length === 0) throw new SetupError("tls.system_ca: the CA store of the operating system is empty");
  return certificates;
}

function readFolder(folder: string): readonly string[] {
  const certificates = new Set(certificateFiles(folder).flatMap((path) => read(path).match(certificateBlock) ?? []));
  if (certificates.size === 0) throw new SetupError(`tls.ca_dir: ${folder} contains no certificate in PEM format`);
  return [...certificates];
}

function certificateFiles(folder: string): readonly string[] {
  try {
    const paths = withoutSystemEntries(readdirSync(folder)).flatMap((name) =>
      certificateName.test(name) ? [join(folder, name)] : [],
    );
    // CA folders often contain broken symbolic links.
    return paths.filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile() === true);
  } catch (error) {
    throw new SetupError(`tls.ca_dir: ${folder} cannot be read (${systemReason(error)})`, { cause: error });
  }
}

function read(path: string): string {
  try {
    return readPemFile(path);
  } catch (error) {
    if (error instanceof AkasaError) throw new SetupError(error.message, { cause: error });
    throw error;
  }
}
