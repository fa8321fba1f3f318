import type { AutomaticCertificate, AutomaticCertificateOptions } from "../acme/mod.ts";
import { type Clock, type Logger, unpredictableRandom } from "../base/mod.ts";
import { acmeFilesOf, type Config, listenerOnAcmePort } from "../config/mod.ts";
import { type CertificateService, type CertificateStats, renewedConfig } from "../shard/mod.ts";

/** Runs automatic TLS for a broker. */
export class BrokerCertificates implements CertificateService {
  readonly #services: { readonly clock: Clock; readonly logger: Logger };
  #config: Config;
  #automatic: AutomaticCertificate | null = null;

  constructor(config: Config, services: { readonly clock: Clock; readonly logger: Logger }) {
    this.#config = config;
    this.#services = services;
  }

  /** Call when the broker runs, and therefore owns its data directory. */
  async start(cluster: AutomaticCertificateOptions["cluster"]): Promise<void> {
    const { acme: config } = this.#config;
    const files = acmeFilesOf(this.#config);
    if (config === null || files === null) return;
    const { AutomaticCertificate: Automatic } = await import("../acme/mod.ts");
    const listenerAddress = (): string | null => listenerOnAcmePort(config, this.#config.listeners)?.addr ?? null;
    const random = unpredictableRandom();
    this.#automatic = await Automatic.start({ ...this.#services, config, files, listenerAddress, cluster, random });
  }

  read(): Promise<CertificateStats> {
    return Promise.resolve({ acme: this.#automatic?.status ?? null });
  }

  apply(config: Config): void {
    this.#config = renewedConfig(this.#config, config);
  }

  async close(): Promise<void> {
    await this.#automatic?.close();
  }
}
