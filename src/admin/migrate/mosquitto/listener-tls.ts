/** Translates the TLS options of listeners: certificates, pre-shared keys and ciphers. */
import { createSecureContext } from "node:tls";

import { AkasaError } from "../../../foundation/base/mod.ts";
import { hasChain, isIssuedByOneOf, joinAuthorities } from "./authorities.ts";
import type { ConversionOptions, Keys } from "./conversion.ts";
import { type Findings, fileProblem } from "./findings.ts";
import type { GeneratedFiles } from "./generated-files.ts";
import { type Listener, type Sections, securityLine } from "./sections.ts";

/** The inputs and outputs that the listeners of one conversion share. */
export interface ListenerConversion extends Pick<ConversionOptions, "checkPskFile" | "socketFolder"> {
  readonly sections: Sections;
  readonly files: GeneratedFiles;
  readonly findings: Findings;
}

/** The source of the user name: a part of the certificate, or the PSK identity. Null: clients send their names. */
export function identityOf(listener: Listener): "cn" | "dn" | "psk" | null {
  const { options } = listener;
  if (usesPsk(listener)) return options.isOn("use_identity_as_username") ? "psk" : null;
  if (!verifiesClients(listener)) return null;
  if (options.isOn("use_identity_as_username")) return "cn";
  return options.isOn("use_subject_as_username") ? "dn" : null;
}

/** With both a certificate and `psk_hint`, mosquitto takes user names from PSK identities only. */
function usesPsk({ options }: Listener): boolean {
  if (options.line("psk_hint") === undefined) return false;
  return options.line("certfile") === undefined || options.isOn("use_identity_as_username");
}

function verifiesClients({ options }: Listener): boolean {
  return options.line("certfile") !== undefined && options.isOn("require_certificate");
}

/** Returns the TLS keys of a listener, and reports incomplete settings. */
export function tlsKeys(listener: Listener, conversion: ListenerConversion): Keys {
  const { files, findings } = conversion;
  const keys = usesPsk(listener) ? pskKeys(listener, conversion) : certificateKeys(listener, files, findings);
  if (Object.keys(keys).length === 0) return keys;
  const identity = identityOf(listener);
  const version = listener.options.line("tls_version");
  if (/^tlsv1(\.1)?$/i.test(version?.value ?? "")) findings.note(version ?? null, "Akasa requires TLS 1.2 or later");
  return {
    ...keys,
    ...(identity === null ? {} : { use_identity_as_username: identity }),
    ...(identity === "cn" || identity === "dn" ? { identity_format: "mosquitto" } : {}),
    ...(version?.value.toLowerCase() === "tlsv1.3" ? { tls_version_min: "TLSv1.3" } : {}),
    ...cipherKeys(listener, findings),
  };
}

function pskKeys(listener: Listener, { sections, findings, checkPskFile }: ListenerConversion): Keys {
  const { options } = listener;
  const hint = options.line("psk_hint") ?? null;
  const file = securityLine(sections, listener, "psk_file");
  if (file === undefined) {
    findings.reject(hint, "there is no psk_file, and Akasa cannot get keys from a plugin", listener);
    return {};
  }
  try {
    checkPskFile(file.value);
  } catch (error) {
    if (!(error instanceof AkasaError)) throw error;
    findings.reject(file, `${file.value} ${fileProblem(error)}, so no key could be checked`, listener);
  }
  if (options.isOn("use_subject_as_username") && identityOf(listener) === null) {
    const consequence = "a pre-shared key has no subject, so clients could choose their user names";
    findings.restrict(options.line("use_subject_as_username") ?? null, consequence, [listener]);
  }
  const hasValidHint = /^[ -~]{1,128}$/.test(hint?.value ?? "");
  if (!hasValidHint) findings.note(hint, "no hint is sent: Akasa allows 1 to 128 ASCII characters");
  return { psk_file: file.value, ...(hasValidHint ? { psk_hint: hint?.value } : {}) };
}

function certificateKeys(listener: Listener, files: GeneratedFiles, findings: Findings): Keys {
  const { options } = listener;
  const certificate = options.value("certfile");
  if (!verifiesClients(listener)) {
    for (const name of ["require_certificate", "use_identity_as_username", "use_subject_as_username"]) {
      if (!options.isOn(name)) continue;
      const missing = certificate === undefined ? "certfile" : "require_certificate";
      const consequence = `without ${missing}, clients could connect without a certificate`;
      findings.restrict(options.line(name) ?? null, consequence, [listener]);
    }
  }
  if (certificate === undefined) {
    const other = options.line("keyfile", "cafile", "capath", "crlfile");
    if (other !== undefined) findings.restrict(other, "without certfile, clients would not use TLS", [listener]);
    return {};
  }
  const hint = options.line("psk_hint");
  if (hint !== undefined) {
    findings.note(hint, "this listener uses its certificate only; add a listener with psk_file for pre-shared keys");
    if (options.isOn("use_subject_as_username")) {
      findings.restrict(hint, "mosquitto refuses certificates here because of use_subject_as_username", [listener]);
    }
  }
  const keys: Keys = { cert_file: certificate, key_file: options.value("keyfile") ?? certificate };
  if (!verifiesClients(listener)) return { ...keys, ...chainKeys(listener, certificate, files, findings) };
  return {
    ...keys,
    ca_file: caFileOf(listener, files, findings),
    verify_peer: true,
    fail_if_no_peer_cert: true,
    ...(options.line("crlfile") === undefined ? {} : { crl_file: options.value("crlfile"), crl_check: "leaf" }),
  };
}

/**
 * OpenSSL completes the chain of a single certificate from `cafile` and `capath`. `cafile` is used in place, because a
 * renewal may replace the intermediate CA.
 */
function chainKeys(listener: Listener, certificate: string, files: GeneratedFiles, findings: Findings): Keys {
  const { options } = listener;
  if (hasChain(certificate)) return {};
  const [folder, file] = [options.value("capath"), options.value("cafile")];
  const inFolder = folder === undefined ? null : joinAuthorities(folder, []);
  if (inFolder?.ok === true && isIssuedByOneOf(certificate, inFolder.pem))
    return { ca_file: caFileOf(listener, files, findings), verify_peer: false };
  return file === undefined ? {} : { ca_file: file, verify_peer: false };
}

/** Akasa has one list for all TLS versions. */
function cipherKeys(listener: Listener, findings: Findings): Keys {
  const { options } = listener;
  const line = options.line("ciphers", "ciphers_tls1.3");
  if (line === undefined) return {};
  // mosquitto ignores TLS 1.3 suites in `ciphers`.
  const older = (options.value("ciphers") ?? "DEFAULT").split(/[:,\s]+/).filter((name) => !name.startsWith("TLS_"));
  const ciphers = [...older, ...(options.value("ciphers_tls1.3")?.split(":") ?? [])].join(":");
  if (ciphers !== "" && isCipherList(ciphers)) return { ciphers };
  findings.restrict(line, "Node.js supports none of these ciphers, so clients could use other ciphers", [listener]);
  return {};
}

function isCipherList(ciphers: string): boolean {
  try {
    createSecureContext({ ciphers });
    return true;
  } catch {
    // The caller reports the list.
    return false;
  }
}

function caFileOf(listener: Listener, files: GeneratedFiles, findings: Findings): string | null {
  const { options } = listener;
  const [folder, file] = [options.line("capath"), options.value("cafile")];
  if (folder === undefined && file !== undefined) return file;
  const joined = joinAuthorities(folder?.value, file === undefined ? [] : [file]);
  const line = folder ?? options.line("require_certificate") ?? null;
  if (joined.ok) {
    const path = files.add("authorities.pem", joined.pem);
    findings.note(line, `the certificates were copied to ${path}`);
    return path;
  }
  if (file === undefined) findings.reject(line, `${joined.error}, so no client could be verified`, listener);
  else findings.note(line, `${joined.error}; add the certificates of this directory to ${file}`);
  return file ?? null;
}
