// What the section `acme` implies: its challenge, its address, its files, and the settings that contradict it.

import { isIP } from "node:net";
import { join } from "node:path";
import { domainToASCII } from "node:url";
import { parseListenerAddress } from "./address.ts";
import type { AcmeConfig, Config } from "./config.ts";
import { type AcmeFiles, clientListeners, portOf } from "./listeners.ts";
import type { Problem } from "./problem.ts";

/** The ways in which a CA validates a name. */
export type AcmeChallengeType = NonNullable<AcmeConfig["challenge"]>;

/** Let's Encrypt accepts no more names in one certificate. */
const domainsMax = 100;
const domainPattern = /^(?=.{1,253}$)(?:\*\.)?(?:(?!-)[a-z0-9-]{1,63}(?<!-)(?:\.(?!$)|$))+$/;

/** Returns the challenge in effect. */
export function acmeChallengeOf({ challenge, dns_command }: AcmeConfig): AcmeChallengeType {
  return challenge ?? (dns_command.length > 0 ? "dns-01" : "http-01");
}

/** Returns the address for http-01 or tls-alpn-01. */
export function acmeAddressOf(acme: AcmeConfig): string {
  return acme.addr ?? (acmeChallengeOf(acme) === "tls-alpn-01" ? "[::]:443" : "[::]:80");
}

/** Returns the names as a CA expects them: in lower-case ASCII, without a final dot, each once. */
export function acmeDomainsOf({ domains }: AcmeConfig): string[] {
  return [...new Set(domains.map(asciiNameOf))];
}

/** Returns where listeners find the automatic certificate, or null without `acme`. */
export function acmeFilesOf({ acme, data_dir }: Pick<Config, "acme" | "data_dir">): AcmeFiles | null {
  if (acme === null) return null;
  const folder = join(data_dir, "acme");
  return {
    folder,
    certificateFile: join(folder, "certificate.pem"),
    challengesFile: join(folder, "challenges.json"),
    alpnPort: acmeChallengeOf(acme) === "tls-alpn-01" ? portOf(acmeAddressOf(acme)) : null,
  };
}

/** Returns the listener that has the port of the challenge, or null if the port is free for a temporary listener. */
export function listenerOnAcmePort(
  acme: AcmeConfig,
  listeners: Config["listeners"],
): { readonly name: string; readonly addr: string; readonly hasCertificate: boolean } | null {
  const all = clientListeners(listeners).map(({ name, settings }) => {
    return { name, addr: settings.addr, hasCertificate: "psk_file" in settings && settings.psk_file === null };
  });
  const { http } = listeners;
  if (http !== null) all.push({ name: "http", addr: http.addr, hasCertificate: http.tls !== null });
  return all.find(({ addr }) => overlap(addr, acmeAddressOf(acme))) ?? null;
}

/** Finds the settings with which no order can succeed. */
export function acmeProblems({ acme, listeners }: Config): Problem[] {
  if (acme === null) return [];
  const problems: Problem[] = [];
  const refuse = (key: string, message: string): void => void problems.push({ path: ["acme", key], message });
  const challenge = acmeChallengeOf(acme);
  const count = acme.domains.length;
  if (count === 0 || count > domainsMax) refuse("domains", `expected 1 to ${domainsMax} names, got ${count}`);
  for (const given of acme.domains.slice(0, domainsMax)) {
    const name = asciiNameOf(given);
    if (!domainPattern.test(name) || isIP(name) !== 0) {
      refuse("domains", `expected a DNS name such as mqtt.example.com, got ${JSON.stringify(given)}`);
    } else if (name.startsWith("*") && challenge !== "dns-01") {
      refuse("domains", `${name} is a wildcard, which needs the challenge dns-01 and dns_command`);
    }
  }
  if (!URL.canParse(acme.directory)) refuse("directory", "expected an https URL");
  if ((acme.eab_key_id === null) !== (acme.eab_hmac_key === null))
    refuse(
      acme.eab_key_id === null ? "eab_key_id" : "eab_hmac_key",
      "missing; external account binding needs both keys",
    );
  if (challenge === "dns-01") {
    if ((acme.dns_command[0] ?? "") === "") refuse("dns_command", "expected a program, because challenge is dns-01");
    if (acme.addr !== null) refuse("addr", "expected null: dns-01 needs no address");
    return problems;
  }
  if (acme.dns_command.length > 0) refuse("dns_command", `expected an empty list, because challenge is ${challenge}`);
  if (portOf(acmeAddressOf(acme)) === 0) refuse("addr", "expected a fixed port, at which the CA reaches this broker");
  const other = listenerOnAcmePort(acme, listeners);
  if (other !== null && !(challenge === "tls-alpn-01" && other.hasCertificate)) {
    const advice = "move that listener, or choose another challenge";
    refuse("addr", `${challenge} needs ${acmeAddressOf(acme)}, which the listener ${other.name} uses; ${advice}`);
  }
  return problems;
}

/** Returns "" for text that is no host name. `domainToASCII` alone would ignore a path and remove white space. */
function asciiNameOf(name: string): string {
  return /[\s/\\?#%]/.test(name) ? "" : domainToASCII(name.replace(/\.$/, ""));
}

function overlap(first: string, second: string): boolean {
  const [one, other] = [parseListenerAddress(first), parseListenerAddress(second)];
  if (one?.kind !== "tcp" || other?.kind !== "tcp" || one.port !== other.port) return false;
  return one.host === other.host || [one.host, other.host].some((host) => host === "0.0.0.0" || host === "::");
}
