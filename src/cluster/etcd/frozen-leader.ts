// An etcd leader that resumes after a freeze finds all leases expired. It can revoke them before it learns of its
// successor, which evicts healthy nodes: etcd 3.7 guards against a stalled disk, but not against a paused process.
import { type Clock, pause } from "../../base/mod.ts";
import { HttpLimitError, sendHttpRequest } from "../../runtime/mod.ts";
import { EtcdClient } from "./etcd-client.ts";

/** Options of a {@link FrozenLeaderWatch}. */
export interface FrozenLeaderOptions {
  /** Provides the credentials and the URLs of all members. */
  readonly client: EtcdClient;
  /** The client URL of the local member. */
  readonly url: string;
  readonly leaseSeconds: number;
  readonly clock: Clock;
}

interface RaftStatus {
  readonly header?: { readonly member_id?: string };
  readonly leader?: string;
  readonly raftTerm?: string;
}

const pollMilliseconds = 500;

/** Detects that the local member has not responded while the other members elected a leader. */
export class FrozenLeaderWatch implements Disposable {
  readonly #options: FrozenLeaderOptions;
  readonly #own: EtcdClient;
  /** Two timeouts and a poll fit into the time that a lease has left when its renewal is due. */
  readonly #timeoutMilliseconds: number;
  /** Null until the member has started. */
  #latest: RaftStatus | null = null;

  constructor(options: FrozenLeaderOptions) {
    this.#options = options;
    this.#own = new EtcdClient({ ...options.client.settings, urls: [options.url], clock: options.clock });
    this.#timeoutMilliseconds = (options.leaseSeconds * 1000) / 4;
  }

  /** Polls until the member is frozen, or the watch is disposed. Never rejects. */
  async run(onFrozen: () => void): Promise<void> {
    while (!this.#own.isClosed) {
      if ((await this.isFrozen()) && !this.#own.isClosed) return onFrozen();
      await pause(this.#options.clock, pollMilliseconds);
    }
  }

  /** Checks once. A follower counts too, because it may have become the leader since its latest response. */
  async isFrozen(): Promise<boolean> {
    const status = await this.#statusOf(this.#own);
    this.#latest = status ?? this.#latest;
    if (status !== null || this.#latest === null || this.#own.isClosed) return false;
    const { header, raftTerm } = this.#latest;
    if (!(await this.#isSilent())) return false;
    const { client, url, clock } = this.#options;
    const urls = client.settings.urls.filter((each) => each !== url);
    const others = new EtcdClient({ ...client.settings, urls, clock });
    const theirs = await this.#statusOf(others);
    others.close();
    const hasOtherLeader = theirs?.leader !== undefined && theirs.leader !== header?.member_id;
    return hasOtherLeader && Number(theirs.raftTerm) > Number(raftTerm);
  }

  [Symbol.dispose](): void {
    this.#own.close();
  }

  #statusOf(client: EtcdClient): Promise<RaftStatus | null> {
    const status = client.call("/v3/maintenance/status", {}, this.#timeoutMilliseconds) as Promise<RaftStatus>;
    return status.catch(() => null);
  }

  /** The status also waits for a slow disk or a defragmentation. The response to an unknown path does not. */
  #isSilent(): Promise<boolean> {
    const { client, url, clock } = this.#options;
    return sendHttpRequest({
      url: new URL("/akasa-probe", url),
      connection: { ...client.settings.tls, agent: false },
      timeout: { clock, milliseconds: this.#timeoutMilliseconds },
    }).then(
      () => false,
      (error: unknown) => error instanceof HttpLimitError,
    );
  }
}
