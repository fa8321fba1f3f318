// Keeps the certificate of `acme` current. Every node polls one shared document, copies its certificate to the
// local disk, and responds to its challenges. When an order is due, the node that wins a compare-and-swap places it.

import {
  type Clock,
  errorDetail,
  type Logger,
  pollFiles,
  type Random,
  randomToken,
  type Timer,
} from "../../foundation/base/mod.ts";
import { acmeChallengeOf, type AcmeConfig, acmeDomainsOf, type AcmeFiles } from "../../foundation/config/mod.ts";
import { backoffMilliseconds } from "../../foundation/async/mod.ts";
import { AcmeFolder } from "./acme-folder.ts";
import {
  type AcmeState,
  type Attempts,
  certificateIdOf,
  type Challenge,
  digestOf,
  initialState,
  type IssuedCertificate,
  issuedCertificateOf,
  nextOrderAt,
  type Order,
} from "./acme-state.ts";
import { ChallengeResponder } from "./challenge-responder.ts";
import { delay } from "./delay.ts";
import { orderCertificate } from "./order-certificate.ts";
import { MemoryDocument, type SharedDocument } from "./shared-document.ts";

const minute = 60_000;
/** Stays below the five failed validations per hour that Let's Encrypt allows, apart from the first minutes. */
const backoffRange = [minute, 180 * minute] as const;
/** The longest backoff after a restart, which often follows a repair. */
const restartBackoffMilliseconds = 15 * minute;
const rateLimitMillisecondsMax = 24 * 60 * minute;
const heartbeatMilliseconds = 5000;
/** Another node takes over an order whose heartbeat has not changed for this long. */
const abandonedMilliseconds = 30_000;
/** The ordering node waits up to 15 s for its peers. A node of an older version never reports. */
const readyPolls = { milliseconds: 250, max: 60 };

/** Options of an {@link AutomaticCertificate}. */
export interface AutomaticCertificateOptions {
  readonly config: AcmeConfig;
  readonly files: AcmeFiles;
  /** See `ResponderOptions`. */
  readonly listenerAddress: () => string | null;
  /** Null for a standalone broker. Nodes share a document only if they want the same certificate. */
  readonly cluster: { readonly node: string; readonly documentOf: (id: string) => SharedDocument } | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** The state of the automatic certificate. */
export interface AcmeStatus {
  readonly file: string;
  /** The whole validity period; null without a certificate. */
  readonly lifetimeDays: number | null;
  /** False until the CA has issued a certificate for the configured names. */
  readonly hasCertificate: boolean;
  /** Failed orders since the last success. */
  readonly failures: number;
  /** False while this node cannot read the shared state, write its files, or respond to a challenge. */
  readonly isSynchronized: boolean;
}

type Outcome =
  | { readonly ok: true; readonly certificate: IssuedCertificate }
  | { readonly ok: false; readonly error: string; readonly retryAfter: string | null };

/** Obtains and renews the certificate until it is closed. Errors are logged and retried, and never stop the broker. */
export class AutomaticCertificate {
  readonly #options: AutomaticCertificateOptions;
  readonly #document: SharedDocument;
  readonly #folder: AcmeFolder;
  readonly #responder: ChallengeResponder;
  readonly #owner = randomToken();
  readonly #stop = new AbortController();
  readonly #timer: Timer;
  /** The latest state that this node has seen. */
  #state: AcmeState;
  /** Applies until this process has seen a new attempt. */
  readonly #shortBackoff: { readonly lastAt: number; readonly milliseconds: number } | null;
  /** The heartbeat of another node's order, and when it last changed on this node's monotonic clock. */
  #watched = { heartbeat: "", since: 0 };
  /** The last error of a poll, which is logged once. */
  #problem: string | null = null;
  #polling: Promise<void>;

  private constructor(options: AutomaticCertificateOptions, folder: AcmeFolder, state: AcmeState, isChanged: boolean) {
    this.#options = options;
    this.#folder = folder;
    this.#state = state;
    this.#document = options.cluster?.documentOf(state.id) ?? new MemoryDocument();
    this.#responder = new ChallengeResponder({ ...options, folder, signal: this.#stop.signal });
    const milliseconds = isChanged ? 0 : restartBackoffMilliseconds;
    this.#shortBackoff = state.attempts === null ? null : { lastAt: state.attempts.lastAt, milliseconds };
    const dueAt = this.#dueAt(state);
    if (state.attempts !== null && dueAt > options.clock.wallTime()) {
      options.logger.warn("ACME: the last order failed; backing off", { retry_at: new Date(dueAt).toISOString() });
    }
    this.#polling = this.#poll();
    this.#timer = pollFiles(options.clock, () => (this.#polling = this.#polling.then(() => this.#poll())));
  }

  /** Reads the saved state, and starts to work in the background. */
  static async start(options: AutomaticCertificateOptions): Promise<AutomaticCertificate> {
    const { config, files, logger } = options;
    const folder = new AcmeFolder(files);
    const saved = await folder.load().catch((error: unknown) => {
      logger.error("ACME: the saved state cannot be read; starting with a new account", { reason: errorDetail(error) });
      return null;
    });
    const state = initialState(certificateIdOf(config), saved);
    return new AutomaticCertificate(options, folder, state, saved?.settings !== digestOf(config));
  }

  get status(): AcmeStatus {
    const { certificate, attempts } = this.#state;
    return {
      file: this.#options.files.certificateFile,
      lifetimeDays: certificate === null ? null : (certificate.expiresAt - certificate.issuedAt) / (24 * 60 * minute),
      hasCertificate: certificate !== null,
      failures: attempts?.failures ?? 0,
      isSynchronized: this.#problem === null,
    };
  }

  /** Cancels an order in progress, and closes the port of the challenge. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#stop.abort();
    await this.#polling;
    await this.#responder.serve([]).catch(() => {
      // The port is closed. A stale challenge file is harmless.
    });
  }

  async #poll(): Promise<void> {
    try {
      this.#stop.signal.throwIfAborted();
      await this.#reconcile();
      this.#problem = null;
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      const reason = errorDetail(error);
      if (this.#problem === null) this.#options.logger.error("ACME: synchronization failed; retrying", { reason });
      this.#problem = reason;
    }
  }

  async #reconcile(): Promise<void> {
    const { clock, random } = this.#options;
    // A certificate that only this node has, after a restore or an outage of etcd, saves an order.
    const { certificate: own } = this.#state;
    const state = await this.#update((shared) => {
      const isNewer = (own?.issuedAt ?? 0) > (shared.certificate?.issuedAt ?? 0);
      return isNewer ? { ...shared, certificate: own, attempts: null } : shared;
    });
    // No order is placed while its result could not be saved.
    await this.#save();
    if (state.order !== null && !this.#isAbandoned(state.order)) return this.#assist(state.order);
    await this.#responder.serve([]);
    const now = clock.wallTime();
    if (now < this.#dueAt(state)) return;
    const { count = 0, failures = 0 } = state.attempts ?? {};
    const backoff = backoffMilliseconds(count, backoffRange, random);
    const attempts = { count: count + 1, failures, lastAt: now, retryAt: now + backoff, limitedUntil: 0 };
    const order = { owner: this.#owner, heartbeat: 0, challenges: [], readyNodes: [] };
    const seen = JSON.stringify(state);
    const claimed = await this.#update((shared) =>
      JSON.stringify(shared) === seen ? { ...shared, attempts, order } : shared,
    );
    if (claimed.order?.owner === this.#owner && claimed.attempts?.lastAt === now) await this.#order(state, attempts);
  }

  #dueAt(state: AcmeState): number {
    const short = this.#shortBackoff;
    const limit = short !== null && short.lastAt === state.attempts?.lastAt ? short.milliseconds : Infinity;
    return nextOrderAt(state, this.#options.clock.wallTime(), limit);
  }

  #isAbandoned({ owner, heartbeat }: Order): boolean {
    // This process polls only between its orders.
    if (owner === this.#owner) return true;
    const now = this.#options.clock.now();
    const current = `${owner} ${heartbeat}`;
    if (current !== this.#watched.heartbeat) this.#watched = { heartbeat: current, since: now };
    return now - this.#watched.since > abandonedMilliseconds;
  }

  /** Responds to the challenges of another node's order, because the CA may connect to any node. */
  async #assist({ owner, challenges }: Order): Promise<void> {
    const { config, cluster } = this.#options;
    if (cluster === null || acmeChallengeOf(config) === "dns-01") return;
    await this.#responder.serve(challenges);
    if (challenges.length === 0) return;
    await this.#changeOrder(owner, (order) =>
      order.readyNodes.includes(cluster.node) ? order : { ...order, readyNodes: [...order.readyNodes, cluster.node] },
    );
  }

  async #order(before: AcmeState, attempts: Attempts): Promise<void> {
    const { config, clock, logger } = this.#options;
    const domains = acmeDomainsOf(config).join(" ");
    logger.info("ACME: ordering a certificate", { domains, challenge: acmeChallengeOf(config) });
    const outcome = await this.#attempt(before.accountKey);
    const now = clock.wallTime();
    let result: Pick<AcmeState, "attempts"> & Partial<AcmeState>;
    if (outcome.ok) {
      const { certificate } = outcome;
      // With a wrong clock, a new certificate can be due at once. The backoff then prevents an endless series.
      result = { certificate, attempts: certificate.renewAt > now ? null : attempts };
      logger.info("ACME: certificate obtained", { domains, expires: new Date(certificate.expiresAt).toISOString() });
    } else if (this.#stop.signal.aborted) {
      result = { attempts: before.attempts };
    } else {
      const retryAt = now + attempts.retryAt - attempts.lastAt;
      const limitedUntil = rateLimitEnd(outcome.retryAfter, now);
      result = { attempts: { ...attempts, failures: attempts.failures + 1, lastAt: now, retryAt, limitedUntil } };
      const retry_at = new Date(Math.max(retryAt, limitedUntil)).toISOString();
      logger.error("ACME: order failed; retrying with backoff", { domains, reason: outcome.error, retry_at });
    }
    // The disk comes first: the next poll shares the certificate if the cluster is unavailable now.
    this.#state = { ...this.#state, ...result };
    try {
      await this.#save();
    } finally {
      await this.#update((shared) => {
        if (shared.order?.owner === this.#owner) return { ...shared, ...result, order: null };
        return outcome.ok ? { ...shared, ...result } : shared;
      });
      await this.#responder.serve([]);
    }
  }

  async #attempt(accountKey: string): Promise<Outcome> {
    const { config, clock, logger } = this.#options;
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#stop.signal, ended.signal]);
    const heartbeats = this.#sendHeartbeats(signal).finally(() => ended.abort());
    try {
      await this.#save();
      const respondTo = (challenges: readonly Challenge[]): Promise<void> => this.#publish(challenges, signal);
      const key = config.reuse_key ? await this.#folder.currentKey(config.key_type) : null;
      const reply = await orderCertificate({ config, accountKey, key, respondTo, signal, clock, logger });
      return reply.ok ? { ok: true, certificate: issuedCertificateOf(reply.value, acmeDomainsOf(config)) } : reply;
    } catch (error) {
      const reason = ended.signal.aborted ? "another node has taken over the order" : errorDetail(error);
      return { ok: false, error: reason, retryAfter: null };
    } finally {
      ended.abort();
      await heartbeats;
    }
  }

  /** Resolves when the signal is aborted, or when the order no longer belongs to this process. */
  async #sendHeartbeats(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await delay(this.#options.clock, heartbeatMilliseconds, signal);
        const state = await this.#changeOrder(this.#owner, (order) => ({ ...order, heartbeat: order.heartbeat + 1 }));
        if (state.order?.owner !== this.#owner) return;
      } catch {
        // The order has ended, or etcd is unavailable and the next heartbeat tries again.
      }
    }
  }

  async #publish(challenges: readonly Challenge[], signal: AbortSignal): Promise<void> {
    await this.#responder.serve(challenges);
    let state = await this.#changeOrder(this.#owner, (order) => ({ ...order, challenges }));
    const isReady = (node: string): boolean => state.order?.readyNodes.includes(node) === true;
    for (let polls = 0; polls < readyPolls.max && !this.#document.peers().every(isReady); polls++) {
      await delay(this.#options.clock, readyPolls.milliseconds, signal);
      state = await this.#update((shared) => shared);
    }
  }

  #changeOrder(owner: string, change: (order: Order) => Order): Promise<AcmeState> {
    return this.#update((state) => (state.order?.owner === owner ? { ...state, order: change(state.order) } : state));
  }

  /** Applies a change to the shared state, and repeats it after a conflict. The first node creates the document. */
  async #update(change: (state: AcmeState) => AcmeState): Promise<AcmeState> {
    for (;;) {
      const { text, version } = await this.#document.read();
      const next = change(text === null ? this.#state : (JSON.parse(text) as AcmeState));
      const nextText = JSON.stringify(next);
      if (nextText === text || (await this.#document.replace(version, nextText))) return (this.#state = next);
    }
  }

  #save(): Promise<void> {
    return this.#folder.save({ ...this.#state, settings: digestOf(this.#options.config) });
  }
}

/** Reads a Retry-After header, which has seconds or a date. Returns 0 without a valid header. */
function rateLimitEnd(retryAfter: string | null, now: number): number {
  if (retryAfter === null) return 0;
  const end = /^\d+$/.test(retryAfter) ? now + Number(retryAfter) * 1000 : Date.parse(retryAfter);
  return Number.isNaN(end) ? 0 : Math.min(end, now + rateLimitMillisecondsMax);
}
