import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sendHttpRequest } from "../../src/foundation/async/mod.ts";
import { freePorts } from "./free-ports.ts";
import { ServerProcess } from "./server-process.ts";
import { SkipTest } from "./skip-test.ts";
import { TestAuthority } from "./test-certificates.ts";

const programs = { ca: "/usr/bin/pebble", dns: "/usr/bin/pebble-challtestsrv" };

/** Options of {@link Pebble.start}. */
export interface PebbleOptions {
  /** Lifetime of the certificates. Default: 90 days. */
  readonly lifetimeSeconds?: number;
  /** HMAC keys by identifier. If given, the CA requires external account binding. */
  readonly bindings?: Readonly<Record<string, string>>;
}

type Ports = Readonly<Record<"acme" | "management" | "http" | "tls" | "dns" | "dnsManagement", number>>;

/** An ACME CA on loopback, with a DNS server of its own in which every name has the address 127.0.0.1. */
export class Pebble implements AsyncDisposable {
  /** The root of the issued certificates, for clients. */
  rootPem = "";
  /** The same root as a file. */
  readonly rootFile: string;
  readonly ports: Ports;
  readonly #authority = new TestAuthority("Pebble HTTPS");
  readonly #servers: readonly ServerProcess[];

  private constructor(ports: Ports, { lifetimeSeconds = 90 * 86_400, bindings }: PebbleOptions) {
    const { certFile, keyFile } = this.#authority.server();
    const file = join(this.#authority.folder, "pebble.json");
    const pebble = {
      listenAddress: `127.0.0.1:${ports.acme}`,
      managementListenAddress: `127.0.0.1:${ports.management}`,
      certificate: certFile,
      privateKey: keyFile,
      httpPort: ports.http,
      tlsPort: ports.tls,
      certificateValidityPeriod: lifetimeSeconds,
      externalAccountBindingRequired: bindings !== undefined,
      externalAccountMACKeys: bindings,
    };
    writeFileSync(file, JSON.stringify({ pebble }));
    const dns = `127.0.0.1:${ports.dns}`;
    const onlyDns = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=", `-dns01=${dns}`];
    // No nonce is rejected at random. Even at 0, pebble reuses a valid authorization for one order in a hundred.
    const env = { PEBBLE_VA_NOSLEEP: "1", PEBBLE_AUTHZREUSE: "0", PEBBLE_WFE_NONCEREJECT: "0" };
    this.ports = ports;
    this.rootFile = join(this.#authority.folder, "pebble-root.pem");
    this.#servers = [
      new ServerProcess({
        program: programs.dns,
        argv: [...onlyDns, `-management=127.0.0.1:${ports.dnsManagement}`],
        ready: ports.dnsManagement,
      }),
      new ServerProcess({
        program: programs.ca,
        argv: ["-config", file, "-dnsserver", dns],
        ready: /ACME directory available/,
        options: { env },
      }),
    ];
  }

  /** @throws SkipTest pebble is not installed */
  static async start(options: PebbleOptions = {}): Promise<Pebble> {
    if (!Object.values(programs).every(existsSync))
      throw new SkipTest("pebble is not installed (Debian package pebble)");
    const [acme = 0, management = 0, http = 0, tls = 0, dns = 0, dnsManagement = 0] = await freePorts(6);
    const pebble = new Pebble({ acme, management, http, tls, dns, dnsManagement }, options);
    await Promise.all(pebble.#servers.map((server) => server.run()));
    await pebble.#get(acme, "/dir");
    pebble.rootPem = await pebble.#get(management, "/roots/0");
    writeFileSync(pebble.rootFile, pebble.rootPem);
    return pebble;
  }

  /** The keys of `acme` that select this CA. */
  get ca(): { readonly directory: string; readonly ca_file: string } {
    return { directory: `https://127.0.0.1:${this.ports.acme}/dir`, ca_file: this.#authority.caFile };
  }

  /** A complete section `acme` for http-01. The CA validates at one port, so only one broker can order at a time. */
  settings(...domains: string[]): Pebble["ca"] & { readonly domains: string[]; readonly addr: string } {
    return { domains, ...this.ca, addr: `127.0.0.1:${this.ports.http}` };
  }

  /** Changes the DNS server, for example with `add-a` and `{ host, addresses }`. */
  async changeDns(action: string, body: object): Promise<void> {
    const url = new URL(`http://127.0.0.1:${this.ports.dnsManagement}/${action}`);
    await sendHttpRequest({ url, method: "POST", body: JSON.stringify(body), connection: { agent: false } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.kill()));
  }

  /** Repeats a refused request, because pebble reports that it is ready just before it listens. */
  async #get(port: number, path: string): Promise<string> {
    const url = new URL(`https://127.0.0.1:${port}${path}`);
    for (let attempts = 1; ; attempts++) {
      try {
        return (
          await sendHttpRequest({ url, connection: { agent: false, ca: this.#authority.caPem } })
        ).body.toString();
      } catch (error) {
        if (attempts === 10_000) throw error;
      }
    }
  }
}
