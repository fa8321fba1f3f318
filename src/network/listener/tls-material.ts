import { constants, hkdfSync, type X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import {
  AkasaError,
  errorDetail,
  fileSignatureSync,
  finishInSlices,
  finishNow,
  noUsersLine,
  type Steps,
} from "../../foundation/base/mod.ts";
import type { TlsServerSettings } from "../transport/mod.ts";
import { decodeCertificateMark, keyDigestOf } from "./certificate-mark.ts";
import { choicesOf, defaultCiphersFor } from "./certificate-choice.ts";
import { digestOfKey, type TlsCredential, type TlsRecheck } from "./tls-credential.ts";
import { type LoadedCertificate, type LoadedTlsFiles, loadTlsFiles, pathsOf, type TlsFiles } from "./tls-files.ts";

/** A listener's TLS configuration. */
export interface TlsSettings {
  readonly files: TlsFiles;
  readonly versionMin: "TLSv1.2" | "TLSv1.3";
  /** An OpenSSL cipher list, in which names that begin with `TLS_` are TLS 1.3 suites. Absent or null: the default. */
  readonly ciphers?: string | null;
  /** A secret shared by listeners that resume each other's TLS sessions; null if sessions are not shared. */
  readonly ticketSecret: string | null;
  /** Set if the listener responds to the ACME challenge tls-alpn-01; see `alpnCallbackFor`. */
  readonly challengesFile?: string | null;
}

/** Loaded TLS files, prepared for node:tls. */
export class TlsMaterial {
  /** For `tls.createServer` and `setSecureContext`: the first certificate. */
  readonly options: SecureContextOptions;
  readonly certificates: readonly LoadedCertificate[];
  /** See {@link LoadedTlsFiles.preSharedKeys}. */
  readonly preSharedKeys: LoadedTlsFiles["preSharedKeys"];
  readonly digest: string;
  /** The signatures of the files from before they were read, so that no later change is missed. */
  readonly signature: string;
  /** See {@link LoadedTlsFiles.texts}. */
  readonly texts: LoadedTlsFiles["texts"];
  /** True if `psk_file` has no keys, and does not confirm that. */
  readonly mayBeTruncated: boolean;
  /** See {@link LoadedTlsFiles.listedAuthorities}. */
  readonly listedAuthorities: LoadedTlsFiles["listedAuthorities"];
  readonly #contexts: readonly SecureContext[];
  readonly #loaded: LoadedTlsFiles;
  readonly #settings: TlsSettings;

  private constructor(loaded: LoadedTlsFiles, settings: TlsSettings, contexts: Contexts, signature: string) {
    this.signature = signature;
    this.#loaded = loaded;
    this.#settings = settings;
    this.options = contexts.options;
    this.certificates = loaded.certificates;
    this.preSharedKeys = loaded.preSharedKeys;
    this.digest = loaded.digest;
    this.texts = loaded.texts;
    const pskText = loaded.texts.get(settings.files.pskFile ?? "") ?? "";
    this.mayBeTruncated = loaded.preSharedKeys?.size === 0 && !pskText.includes(noUsersLine);
    this.listedAuthorities = loaded.listedAuthorities;
    this.#contexts = contexts.all;
  }

  /** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` */
  static load(settings: TlsSettings): TlsMaterial {
    return finishNow(TlsMaterial.#load(settings));
  }

  /**
   * Like {@link TlsMaterial.load}, but yields between steps so that a running broker keeps serving clients.
   * @throws AkasaError as {@link TlsMaterial.load}
   */
  static loadInSlices(settings: TlsSettings): Promise<TlsMaterial> {
    return finishInSlices(TlsMaterial.#load(settings), stepsPerClockCheck);
  }

  static *#load(settings: TlsSettings): Steps<TlsMaterial> {
    const { files } = settings;
    const signature = pathsOf(files).map(fileSignatureSync).join();
    const loaded = yield* loadTlsFiles(files);
    // A resumed session has no chain, so only the thread that has seen the chain may resume it.
    const effective = loaded.needsSentChain ? { ...settings, ticketSecret: null } : settings;
    try {
      return new TlsMaterial(loaded, effective, yield* contextsOf(loaded, effective), signature);
    } catch (cause) {
      const names = files.pskFile ?? files.certificates.map(({ certFile }) => certFile).join(", ");
      const what = (settings.ciphers ?? null) === null ? "files" : "files or the ciphers";
      const reason = errorDetail(cause);
      throw new AkasaError("file_malformed", `${names}: OpenSSL rejected the ${what}: ${reason}`, { cause });
    }
  }

  /** See {@link TlsSettings.challengesFile}. */
  get challengesFile(): string | null {
    return this.#settings.challengesFile ?? null;
  }

  /** False if the settings need node:tls: the addon has no pre-shared keys or ALPN, and fixed TLS 1.3 suites. */
  get suitsAddon(): boolean {
    return (
      this.challengesFile === null && this.preSharedKeys === null && !(this.#settings.ciphers ?? "").includes("TLS_")
    );
  }

  /** Returns the equivalent settings for the native addon. */
  nativeSettings({ verify, required }: Pick<TlsServerSettings, "verify" | "required">): TlsServerSettings {
    const { authorities, revocations, digest } = this.#loaded;
    const certificates = choicesOf(this.certificates);
    const { versionMin, ticketSecret } = this.#settings;
    return {
      certificates,
      authorities: authorities.join("\n"),
      revocations: revocations.join("\n"),
      // Node.js includes the TLS 1.3 suites in this list, but OpenSSL enables them separately by default.
      ciphers: (this.#settings.ciphers ?? defaultCiphersFor(certificates))
        .split(":")
        .filter((name) => !name.startsWith("TLS_"))
        .join(":"),
      versionMin,
      verify,
      required: verify && required,
      ticketKeys: ticketSecret === null ? null : ticketKeysOf(ticketSecret, digest, nativeTicketBytes),
    };
  }

  /**
   * Returns why a client certificate that has passed the handshake is refused, or null.
   * @param now milliseconds since 1970
   * @param sent returns the other certificates of the handshake
   */
  revocationProblemOf(leaf: X509Certificate, now: number, sent: () => readonly X509Certificate[]): string | null {
    // OpenSSL does not check the certificate of a resumed session again.
    const expiry = now > leaf.validToDate.getTime() ? "CERT_HAS_EXPIRED" : null;
    return this.#loaded.clientAuthorities.refusalOf(leaf, sent, now) ?? expiry;
  }

  /**
   * Returns what {@link recheck} needs of a certificate that these files have accepted.
   * @param sent returns the other certificates of the handshake
   */
  credentialOf(leaf: X509Certificate, sent: () => readonly X509Certificate[]): TlsCredential {
    const listed = this.#loaded.clientAuthorities.describe(leaf, sent);
    return { kind: "certificate", ...listed, acceptedBy: this.digest, expiresAt: leaf.validToDate.getTime() };
  }

  /**
   * Checks the credential of a connected client. A file without keys revokes nothing: it may have been truncated.
   * @param now milliseconds since 1970
   * @param tenant the client's tenant
   */
  recheck(credential: TlsCredential, now: number, tenant?: string): TlsRecheck {
    if (credential.kind === "certificate") {
      const [signer] = credential.authorities;
      if (signer !== undefined && this.#isUnbound(tenant, ({ publicKey }) => publicKey.equals(signer.publicKey))) {
        return { kind: "revoked", reason: "the certificate's CA is no longer an issuer of its tenant" };
      }
      const { authorities, clientAuthorities } = this.#loaded;
      if (credential.acceptedBy === this.digest || authorities.length === 0) return valid;
      const reason = clientAuthorities.problemOf(credential, now);
      return reason === null ? valid : { kind: "revoked", reason };
    }
    if (this.preSharedKeys === null || this.mayBeTruncated) return valid;
    const key = this.preSharedKeys.get(credential.identity);
    if (key === undefined) return { kind: "revoked", reason: "the pre-shared key has been removed" };
    return digestOfKey(key) === credential.keyDigest ? valid : { kind: "passwordChanged" };
  }

  /** Describes a credential for a check after a restart. The result has no secret. */
  markOf(credential: TlsCredential): string {
    return credential.kind === "psk" ? `psk ${credential.identity}` : this.#loaded.clientAuthorities.markOf(credential);
  }

  /** Like {@link recheck}, for a result of {@link markOf}. */
  revokesMark(text: string, now: number, tenant: string | undefined): boolean {
    if (text.startsWith("psk "))
      return this.recheck({ kind: "psk", identity: text.slice(4), keyDigest: "" }, now).kind === "revoked";
    const mark = decodeCertificateMark(text);
    const [signer] = mark.authorities;
    if (signer !== undefined && this.#isUnbound(tenant, (issuer) => keyDigestOf(issuer) === signer.key)) return true;
    return this.#loaded.clientAuthorities.revokesMark(mark, now);
  }

  #isUnbound(tenant: string | undefined, isSigner: (issuer: X509Certificate) => boolean): boolean {
    const { tenantIssuers } = this.#loaded;
    if (tenantIssuers.length === 0 || tenant === undefined) return false;
    return !tenantIssuers.some(([bound, issuer]) => (bound === tenant || bound === "*") && isSigner(issuer));
  }

  /**
   * Returns the tenants whose CAs have signed a client certificate. Only the signature counts: a client can send any
   * chain, and a CA can give a sub-CA any name.
   */
  issuerTenantsOf(certificate: X509Certificate): string[] {
    return this.#loaded.tenantIssuers
      .filter(([, issuer]) => certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey))
      .map(([tenant]) => tenant);
  }

  /** Returns the context of the first certificate that matches the host name, or null to use the default. */
  contextFor(serverName: string): SecureContext | null {
    const index = this.certificates.findIndex(({ leaf }) => leaf.checkHost(serverName) !== undefined);
    return index > 0 ? (this.#contexts[index] ?? null) : null;
  }
}

const valid: TlsRecheck = { kind: "valid" };

/** Check the clock after every step: OpenSSL takes 0.1 ms per certificate and several milliseconds per context. */
const stepsPerClockCheck = 1;

interface Contexts {
  /** The options of the first certificate. */
  readonly options: SecureContextOptions;
  /** One for each certificate. */
  readonly all: readonly SecureContext[];
}

function* contextsOf(loaded: LoadedTlsFiles, settings: TlsSettings): Steps<Contexts> {
  const { versionMin, ticketSecret, ciphers = null } = settings;
  if (loaded.preSharedKeys !== null) {
    const options = pskOptions(settings);
    return { options, all: [createSecureContext(options)] };
  }
  // The keys depend on the files, so a reload invalidates earlier session tickets on all listeners.
  const ticketKeys =
    ticketSecret === null ? {} : { ticketKeys: ticketKeysOf(ticketSecret, loaded.digest, nodeTicketBytes) };
  const choices = choicesOf(loaded.certificates);
  const options = choices.map((choice, index) => ({
    // node:tls takes only one certificate from the context for a host name.
    ...optionsFor(index === 0 ? [choice, ...choice.alternatives] : [choice], loaded, versionMin),
    ...ticketKeys,
    ciphers: ciphers ?? defaultCiphersFor(choices),
  }));
  const all: SecureContext[] = [];
  for (const one of options) {
    yield;
    all.push(createSecureContext(one));
  }
  // Without a certificate, every handshake fails.
  return { options: options[0] ?? { minVersion: versionMin }, all };
}

/** Ciphers with forward secrecy come first. DHE is slow, so it is only for clients that offer nothing else. */
const pskCiphers = "kECDHEPSK:kPSK:kDHEPSK:!eNULL:!3DES:!RC4:!ARIA:!CAMELLIA:!AESCCM";
/** In TLS 1.3, OpenSSL ties these keys to SHA-256. A suite with another hash would fail the handshake. */
const pskSuites = ["TLS_AES_128_GCM_SHA256", "TLS_CHACHA20_POLY1305_SHA256"];

function pskOptions({ versionMin, ciphers }: TlsSettings): SecureContextOptions {
  const names = (ciphers ?? pskCiphers).split(":");
  const suites = names.filter((name) => name.startsWith("TLS_"));
  const usable = suites.length === 0 ? pskSuites : suites.filter((name) => name.endsWith("SHA256"));
  return {
    minVersion: versionMin,
    ...(usable.length === 0 ? { maxVersion: "TLSv1.2" } : {}),
    ciphers: [...usable, ...names.filter((name) => !suites.includes(name))].join(":"),
    honorCipherOrder: true,
    dhparam: "auto",
    // A resumed session would have no identity, and would outlive the removal of its key.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

/** Ticket key sizes for node:tls and for OpenSSL. */
const nodeTicketBytes = 48;
const nativeTicketBytes = 80;

function ticketKeysOf(secret: string, digest: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync("sha256", secret, digest, "session tickets", bytes));
}

function optionsFor(
  certificates: readonly LoadedCertificate[],
  { authorities, revocations }: LoadedTlsFiles,
  minVersion: TlsSettings["versionMin"],
): SecureContextOptions {
  return {
    cert: certificates.map(({ pem }) => pem),
    key: certificates.map(({ key }) => key),
    minVersion,
    honorCipherOrder: true,
    ...(authorities.length === 0 ? {} : { ca: [...authorities] }),
    ...(revocations.length === 0 ? {} : { crl: [...revocations] }),
  };
}
