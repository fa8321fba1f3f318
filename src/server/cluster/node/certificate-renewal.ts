import { existsSync } from "node:fs";
import { type Clock, errorDetail, type Logger } from "../../../foundation/base/mod.ts";
import { writeMemberTls } from "../etcd/member-tls.ts";
import { checkHandshake, expiryOf, type NodeTls } from "../peer/node-tls.ts";

/** Options of a {@link CertificateRenewal}. */
export interface CertificateRenewalOptions {
  /** The certificates in use. A renewal changes this object. */
  readonly tls: NodeTls;
  /** Reads the files of `cluster.tls`. */
  readonly read: () => NodeTls;
  /** The host name for which the certificate must be valid. */
  readonly host: string;
  /** The directory of the local etcd member. It does not exist on a node without a member. */
  readonly memberFolder: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

const dayMilliseconds = 86_400_000;
const warnedDays = 14;

/**
 * Reloads the node's certificate when its files change, and warns before it expires. Open connections are not affected.
 * The CA is not reloaded, because a running etcd would keep rejecting the certificates of a new CA.
 */
export class CertificateRenewal {
  readonly #options: CertificateRenewalOptions;
  /** When each warning was last logged. */
  readonly #warnedAt = new Map<string, number>();

  constructor(options: CertificateRenewalOptions) {
    this.#options = options;
  }

  /** Checks the files once. Never rejects. */
  async check(): Promise<void> {
    const { tls, clock, memberFolder } = this.#options;
    try {
      const days = Math.floor((expiryOf(tls) - clock.wallTime()) / dayMilliseconds);
      if (days < 0) this.#warn("the cluster certificate has expired; peers reject new connections", {});
      else if (days < warnedDays) this.#warn("the cluster certificate expires soon", { expires_in_days: days });
      // A member that was prepared during a renewal may have other files.
      if (existsSync(memberFolder)) await writeMemberTls(memberFolder, tls);
      await this.#reload();
    } catch (error) {
      const reason = errorDetail(error);
      this.#warn("cannot reload the cluster certificate; keeping the previous certificate", { reason });
    }
  }

  async #reload(): Promise<void> {
    const { tls, read, host, memberFolder, logger } = this.#options;
    const { ca, cert, key } = read();
    if (ca !== tls.ca) this.#warn("the cluster CA file has changed; restart the nodes one at a time to use it", {});
    if (cert === tls.cert && key === tls.key) return;
    const renewed = { ca: tls.ca, cert, key };
    await checkHandshake(renewed, host);
    const expires = new Date(expiryOf(renewed)).toISOString();
    if (existsSync(memberFolder)) await writeMemberTls(memberFolder, renewed);
    Object.assign(tls, renewed);
    this.#warnedAt.clear();
    logger.info("cluster certificate reloaded", { expires });
  }

  /** Logs the same warning once a day. */
  #warn(message: string, fields: Readonly<Record<string, string | number>>): void {
    const { clock, logger } = this.#options;
    const id = `${message} ${JSON.stringify(fields)}`;
    if (clock.now() - (this.#warnedAt.get(id) ?? -Infinity) < dayMilliseconds) return;
    this.#warnedAt.set(id, clock.now());
    logger.warn(message, fields);
  }
}
