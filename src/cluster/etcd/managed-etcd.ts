import { pause, type Timer } from "../../base/mod.ts";
import { RestartBackoff } from "../../runtime/mod.ts";
import {
  clientUrlsOf,
  listMembers,
  type NumberedMember,
  peerUrlOf,
  promoteMember,
  removeMember,
  votersOf,
} from "./etcd-members.ts";
import { EtcdProcess, type MemberSettings } from "./etcd-process.ts";
import { readClusterState } from "../node/membership.ts";
import { storageNodeNames } from "../node/node-list.ts";
import { memberOf } from "../../config/mod.ts";
import { planMemberStartup, type MemberOptions } from "./member-startup.ts";
import { leaveCheck } from "./leave-check.ts";
import { hasMemberData } from "./member-config.ts";
import { retryUntilAvailable } from "../node/retry.ts";

/** How long a removed node tries to remove its own etcd member. After that, the remaining nodes remove it. */
const leaveMilliseconds = 10_000;
const pollMilliseconds = 100;

/** Time in which members that start together normally elect a leader. */
const startMilliseconds = 3000;

/** Short delays, because the cluster may not tolerate another failure while this member is down. */
const restartBackoff = { quietMilliseconds: 30_000, pauseMillisecondsMin: 500, pauseMillisecondsMax: 8000 };

/** Polls between two warnings that the new member is still catching up. */
const pollsPerWarning = 100;

/**
 * The etcd cluster that Akasa manages if `cluster.etcd` is not set. Each storage node runs one member as a child
 * process and restarts it when it exits. etcd's membership follows the node list.
 */
export class ManagedEtcd {
  /** Number of unexpected exits of the local member. */
  restarts = 0;
  readonly #options: MemberOptions;
  /** Null on a stateless node. */
  #settings: MemberSettings | null;
  readonly #backoff: RestartBackoff;
  #process: EtcdProcess | null = null;
  #restartTimer: Timer | null = null;
  /** True once the local member is known to be a voting member. */
  #isVoter = false;
  #stopping = false;

  private constructor(options: MemberOptions, settings: MemberSettings | null) {
    this.#options = options;
    this.#settings = settings;
    this.#backoff = new RestartBackoff(options.clock, restartBackoff);
    if (settings !== null) this.#run(settings);
  }

  /**
   * Starts the local member, unless this is a stateless node. Does not wait for a quorum.
   * @throws AkasaError see {@link planMemberStartup}
   */
  static async start(options: MemberOptions): Promise<ManagedEtcd> {
    const { client, clock } = options;
    const etcd = new ManagedEtcd(options, await planMemberStartup(options));
    // Wait for startup and the first election here, so that they do not cause warnings later.
    for (const until = clock.now() + startMilliseconds; clock.now() < until; await pause(clock, pollMilliseconds)) {
      if ((await listMembers(client).catch(() => null)) !== null) break;
    }
    return etcd;
  }

  /** Resolves when the local member is a voting member. A new member first catches up as a learner. */
  async settle(): Promise<void> {
    const { client, clock, onWait } = this.#options;
    using _ = onWait?.({ cause: "starting", message: "waiting for the local etcd member to catch up" });
    for (let polls = 0; ; polls++) {
      const members = await retryUntilAvailable(this.#options, () => listMembers(client));
      const own = members.find((member) => peerUrlOf(member) === this.#settings?.peer);
      if (own === undefined && this.#settings !== null) {
        await this.#replaceMember();
        continue;
      }
      if (own?.isLearner !== true) {
        // A node that lost its disk while all other nodes were down may have bootstrapped another cluster at its
        // address.
        client.pin();
        this.#isVoter = true;
        return this.#useMembers(members);
      }
      await promoteMember(client, own).catch(async (error: unknown) => {
        const what = "waiting for the local etcd member to catch up";
        if (polls % pollsPerWarning === pollsPerWarning - 1) this.#options.logger.warn(what, { reason: String(error) });
        await pause(clock, pollMilliseconds);
      });
    }
  }

  /** Updates the client with the current member list. @throws EtcdUnavailable, EtcdError */
  async follow(): Promise<void> {
    this.#useMembers(await listMembers(this.#options.client));
  }

  /** Removes the etcd members of nodes that were removed from the cluster. @throws EtcdUnavailable, EtcdError */
  async removeLeft(): Promise<void> {
    const { client, logger } = this.#options;
    // Read the members first: a node is added to the node list before it gets a member.
    const members = await listMembers(client);
    const state = await readClusterState(client);
    if (state === null) return;
    // A removed node keeps its member until it has shut down.
    const running = Array.from(state.nodes.keys(), (node) => state.list[node]?.name ?? "");
    const wanted = this.#peersOf([...storageNodeNames(state.list), ...running]);
    for (const member of members) {
      const peer = peerUrlOf(member);
      if (wanted.has(peer)) continue;
      await removeMember(client, member);
      logger.info("removed the etcd member of a removed node", { member: peer });
    }
  }

  /** See {@link leaveCheck}. */
  leaveCheck(name: string): Promise<(staying: readonly string[]) => void> {
    return leaveCheck(this.#options.client, this.#options.config.cluster, name);
  }

  /** Stops and removes the local member after this node was removed from the cluster. */
  async leave(): Promise<void> {
    const { client, clock, logger } = this.#options;
    this.#stopping = true;
    for (const until = clock.now() + leaveMilliseconds; clock.now() < until;) {
      try {
        // Stop first, so that a leader transfers leadership. With two members, the removal needs both votes.
        if (votersOf(await listMembers(client)).length > 2) await this.stop();
        await this.removeLeft();
        break;
      } catch (error) {
        logger.debug("failed to remove the local etcd member", { error: String(error) });
        await pause(clock, pollMilliseconds);
      }
    }
    await this.stop();
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    this.#restartTimer?.cancel();
    await this.#process?.stop();
  }

  /** Replaces a member that restarted from its data while no peer was reachable, but had been removed from etcd. */
  async #replaceMember(): Promise<void> {
    await this.stop();
    await pause(this.#options.clock, pollMilliseconds);
    this.#settings = await planMemberStartup(this.#options);
    this.#stopping = false;
    if (this.#settings !== null) this.#run(this.#settings);
  }

  #peersOf(names: readonly string[]): ReadonlySet<string> {
    return new Set(names.map((name) => memberOf(this.#options.config.cluster, name).peer));
  }

  /** Prefers the local member, so that the log does not cross the network twice. */
  #useMembers(members: readonly NumberedMember[]): void {
    const own = this.#settings?.client;
    const urls = clientUrlsOf(members).toSorted((one, other) => Number(other === own) - Number(one === own));
    if (urls.length > 0) this.#options.client.setUrls(urls);
  }

  #run(settings: MemberSettings): void {
    const { clock, logger } = this.#options;
    const running = new EtcdProcess(settings, { clock, logger });
    this.#process = running;
    logger.info("local etcd member started", { url: settings.client, pid: running.pid ?? 0 });
    void running.ended.then(async (reason) => {
      // Never bootstrap a member again once it has had data. If the data is gone, it would rejoin empty under its old
      // ID.
      const hasBegun = this.#isVoter || (await hasMemberData(settings.folder));
      const again: MemberSettings = hasBegun ? { ...settings, beginning: { kind: "again" } } : settings;
      if (this.#stopping || this.#process !== running) return;
      this.restarts++;
      const wait = this.#backoff.next();
      const advice = `if its data is damaged, stop this node and delete ${settings.folder}`;
      const fields = wait === 0 ? { reason } : { reason, nextTrySeconds: wait / 1000, advice };
      logger.error("local etcd member exited; restarting", fields);
      this.#restartTimer = clock.after(wait, () => this.#run(again));
    });
  }
}
