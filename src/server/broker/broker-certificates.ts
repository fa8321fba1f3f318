import { existsSync } from "node:fs";
import type { AutomaticCertificate, AutomaticCertificateOptions } from "../../network/acme/mod.ts";
import { type Clock, type Logger, type SharedText, unpredictableRandom } from "../../foundation/base/mod.ts";
import type { LocalRenewal } from "../../network/ca/mod.ts";
import {
  acmeFilesOf,
  type Config,
  deviceCaFolderOf,
  listenerOnAcmePort,
  tlsListeners,
} from "../../foundation/config/mod.ts";
import type { CallOperation } from "../operations/mod.ts";
import { type CertificateService, type CertificateStats, renewedConfig } from "../shard/mod.ts";
import type { CertificateFiles, DatedFile } from "./certificate-files.ts";
import type { DeviceCheck } from "./device-check.ts";

const dayMilliseconds = 86_400_000;

/** Statistics are read many times a second, but certificate files are checked at most this often. */
const scanMilliseconds = 2000;

/** A cluster node, with the expiry of the certificate that it uses. */
type RenewingNode = AutomaticCertificateOptions["cluster"] & {
  readonly sharedText: (id: string) => SharedText;
  readonly expiresAt?: () => number | null;
};

/** Runs automatic TLS for a broker, and reports when its other certificates expire. */
export class BrokerCertificates implements CertificateService {
  readonly #services: { readonly clock: Clock; readonly logger: Logger };
  #config: Config;
  #automatic: AutomaticCertificate | null = null;
  #renewal: Promise<LocalRenewal> | null = null;
  #devices: Promise<DeviceCheck> | null = null;
  #call: CallOperation | null = null;
  #isRunning = false;
  #files: Promise<CertificateFiles> | null = null;
  /** The files at startup. The node reports later renewals, because it may reject a changed file. */
  #ofCluster: readonly DatedFile[] = [];
  #node: RenewingNode | null = null;
  #scan: { readonly at: number; readonly result: Promise<readonly DatedFile[]> } | null = null;

  constructor(config: Config, services: { readonly clock: Clock; readonly logger: Logger }) {
    this.#config = config;
    this.#services = services;
  }

  /** Call when the broker runs, and therefore owns its data directory. */
  async start(cluster: RenewingNode | null, call: CallOperation): Promise<void> {
    this.#call = call;
    this.#node = cluster;
    this.#isRunning = true;
    this.#startRenewal();
    this.#startDeviceCheck();
    if (cluster !== null) this.#ofCluster = await (await this.#loadFiles()).ofCluster(this.#config);
    const { acme: config } = this.#config;
    const files = acmeFilesOf(this.#config);
    if (config === null || files === null) return;
    if (tlsListeners(this.#config.listeners, files).every(({ tls }) => tls.files.automaticFile === null)) {
      const advice = "add an mqtts or wss listener without cert_file and key_file";
      this.#services.logger.warn("ACME: no listener uses the certificate", { advice });
    }
    const { AutomaticCertificate: Automatic } = await import("../../network/acme/mod.ts");
    const listenerAddress = (): string | null => listenerOnAcmePort(config, this.#config.listeners)?.addr ?? null;
    const random = unpredictableRandom();
    this.#automatic = await Automatic.start({ ...this.#services, config, files, listenerAddress, cluster, random });
  }

  async read(): Promise<CertificateStats> {
    const ofCluster = this.#ofCluster.map((file) =>
      file.use === "cluster" ? { ...file, expiresAt: this.#node?.expiresAt?.() ?? file.expiresAt } : file,
    );
    const dated = [...ofCluster, ...(await this.#scanFiles())];
    const now = this.#services.clock.wallTime();
    const files = dated.map(({ expiresAt, ...file }) => ({ ...file, daysLeft: (expiresAt - now) / dayMilliseconds }));
    const failure = (await this.#renewal)?.isFailing === true ? { isRenewalFailing: true } : {};
    this.#startDeviceCheck();
    const found = await this.#devices;
    const devices = found && {
      devices: {
        due: found.due.length,
        firstDue: found.due.slice(0, 5),
        isCrlOutdated: found.findings.crlProblem !== null,
        firstMisplaced: found.findings.firstMisplaced,
      },
    };
    return { acme: this.#automatic?.status ?? null, files, ...failure, ...devices };
  }

  apply(config: Config): void {
    this.#config = renewedConfig(this.#config, config);
    this.#scan = null;
    this.#startRenewal();
  }

  async close(): Promise<void> {
    this.#isRunning = false;
    await this.#automatic?.close();
    await (await this.#renewal)?.close();
    await (await this.#devices)?.close();
  }

  /** The device CA can be created while the broker runs. Behind a proxy, no listener refers to it. */
  #startDeviceCheck(): void {
    const folder = deviceCaFolderOf(this.#config.data_dir);
    const call = this.#call;
    if (!this.#isRunning || call === null || this.#devices !== null || !existsSync(folder)) return;
    this.#devices = import("./device-check.ts").then(
      (loaded) => new loaded.DeviceCheck(() => this.#config, call, this.#services),
    );
  }

  #startRenewal(): void {
    if (!this.#isRunning || tlsListeners(this.#config.listeners, null).length === 0) return;
    const options = { ...this.#services, config: () => this.#config, cluster: this.#node };
    this.#renewal ??= import("../../network/ca/mod.ts").then((loaded) => new loaded.LocalRenewal(options));
  }

  #scanFiles(): Promise<readonly DatedFile[]> {
    const config = this.#config;
    const { acme, flows_dir, authenticators, listeners } = config;
    const hasNone = (acme ?? flows_dir) === null && authenticators.length + tlsListeners(listeners, null).length === 0;
    if (hasNone) return Promise.resolve([]);
    const at = this.#services.clock.now();
    if (this.#scan === null || at - this.#scan.at >= scanMilliseconds) {
      // One scan at a time, because scans share a cache.
      const before = this.#scan?.result;
      const scan = async (): Promise<DatedFile[]> => {
        await before;
        return (await this.#loadFiles()).ofOthers(config);
      };
      this.#scan = { at, result: scan() };
    }
    return this.#scan.result;
  }

  #loadFiles(): Promise<CertificateFiles> {
    return (this.#files ??= import("./certificate-files.ts").then((loaded) => new loaded.CertificateFiles()));
  }
}
