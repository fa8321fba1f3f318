import { AkasaError, pause, Semaphore } from "../../../foundation/base/mod.ts";
import type { EtcdStatus } from "../../shard/mod.ts";
import {
  clientUrlsOf,
  type EtcdMember,
  leaderOf,
  listMembers,
  majorityOf,
  type NumberedMember,
  peerUrlOf,
  promoteMember,
  removeMember,
  votersOf,
} from "./etcd-members.ts";
import type { MemberSettings } from "./etcd-process.ts";
import { findEtcdPrograms, minorOf } from "./etcd-programs.ts";
import { takeUpgradeOrder } from "./etcd-upgrade.ts";
import { LocalMember } from "./local-member.ts";
import { countDamagedCopies, damagedCopiesMax, setDataAside } from "./member-damage.ts";
import { checkQuorumWithout } from "./member-health.ts";
import { writeMemberTls } from "./member-tls.ts";
import type { NodeTls } from "../peer/node-tls.ts";
import { MemberSurvey } from "./member-survey.ts";
import type { Obstacle } from "../node/join-status.ts";
import { type Membership, readClusterState } from "../node/membership.ts";
import { memberNames } from "../node/witness.ts";
import { memberOf } from "../../../foundation/config/mod.ts";
import {
  enrollLearner,
  planMemberStartup,
  type MemberOptions,
  programForLearner,
  programForRestart,
} from "./member-startup.ts";
import { retryUntilAvailable } from "../node/retry.ts";
import { pauseWhileQuiet, pollMilliseconds } from "../poll-intervals.ts";

/** How long a removed node tries to remove its own etcd member. After that, the remaining nodes remove it. */
const leaveMilliseconds = 10_000;

/** Time in which members that start together normally elect a leader. */
const startMilliseconds = 3000;

/** How long a starting node waits for its member, before it continues with the other members. */
const firstReadMilliseconds = 10_000;

/** Failed probes after which a running member counts as unhealthy. One probe can fail because of an election. */
const failedProbesMax = 2;

/** Why the local member does not count towards the quorum. The messages appear in /health. */
const problems = {
  down: "this node's etcd member is down or is not in sync",
  damaged: "this node's etcd member is damaged; it is replaced when the other members have a quorum",
  abandoned: `this node's etcd member is damaged, and has been replaced ${damagedCopiesMax} times; check the disk`,
  replacing: "this node's etcd member was damaged, and is being replaced",
} as const;

/** `vacant`: the damaged data has been set aside, and the new member has not been added to etcd yet. */
type MemberState = "healthy" | "vacant" | keyof typeof problems;

/** Polls between two warnings that the new member is still catching up. */
const pollsPerWarning = 100;

/**
 * The etcd cluster that Akasa manages if `cluster.etcd` is not set. Each storage node runs one member as a child
 * process, and replaces the member if its data is damaged. etcd's membership follows the node list.
 */
export class ManagedEtcd {
  /** Number of unexpected exits of the local member. */
  restarts = 0;
  /** The members at the latest survey; null before the first survey. */
  status: EtcdStatus | null = null;
  /** Set by a node; see `QuietWatch`. No client depends on the survey of a witness, which need not watch. */
  isQuiet: () => boolean = () => this.#options.config.cluster.witness && this.#state === "healthy";
  readonly #options: MemberOptions;
  readonly #survey: MemberSurvey;
  /** The member list of the latest survey. It is kept while no member responds. */
  #listed: readonly NumberedMember[] = [];
  /** Null on a stateless node. */
  #member: LocalMember | null = null;
  #state: MemberState = "down";
  #failedProbes = 0;
  #lastFailure = "";
  #isStopping = false;
  /** The client URL of the witness's member. */
  #witness: string | null = null;
  /** The CAs with which the local member has started. */
  #trusted: string;
  /** Keeps the supervision from taking a planned restart for a failure, which would move a floating address. */
  readonly #turn = new Semaphore(1);

  private constructor(options: MemberOptions, settings: MemberSettings | null) {
    this.#options = options;
    this.#survey = new MemberSurvey(options.client);
    this.#trusted = trustedBy(options.tls);
    this.#run(settings);
  }

  /** Not null while the local member is unhealthy, so that a rolling restart does not continue with the next node. */
  get obstacle(): Obstacle | null {
    if (this.#member === null || this.#state === "healthy") return null;
    if (this.status?.members.some(({ state }) => state === "alarm") === true)
      return { cause: "etcdMember", message: "etcd has raised its CORRUPT alarm, and rejects all writes" };
    return { cause: "etcdMember", message: problems[this.#state === "vacant" ? "replacing" : this.#state] };
  }

  /** The etcd versions that this node can run. */
  async installedVersions(): Promise<readonly string[]> {
    return this.#member === null ? [] : (await findEtcdPrograms()).map(({ version }) => version);
  }

  /** @throws AkasaError `usage` if etcd would have no quorum without this node and the draining nodes */
  async checkMayStop(membership: Pick<Membership, "requestDrain"> | undefined): Promise<void> {
    const own = this.#member?.settings.client;
    if (own === undefined) return;
    const draining = (await membership?.requestDrain().catch(() => null)) ?? null;
    const urls = draining?.map((name) => memberOf(this.#options.config.cluster, name).client) ?? [];
    // The survey comes last, because the request of a node that stops ends with its lease.
    checkQuorumWithout(await this.#refresh(), own, urls);
    if (draining === null) throw new AkasaError("usage", "cannot record the drain in etcd; retry, or use --force");
  }

  /**
   * Starts the local member, unless this is a stateless node. Does not wait for a quorum.
   * @throws AkasaError see {@link planMemberStartup}
   */
  static async start(options: MemberOptions): Promise<ManagedEtcd> {
    const { client, clock } = options;
    const etcd = new ManagedEtcd(options, await planMemberStartup(options));
    // Wait for startup and the first election here, so that they do not cause warnings later.
    for (
      const until = clock.now() + startMilliseconds;
      clock.now() < until;
      await pause(clock, pollMilliseconds.short)
    ) {
      if ((await listMembers(client).catch(() => null)) !== null) break;
    }
    return etcd;
  }

  /** Resolves when the local member is a voting member or is damaged. A new member first catches up as a learner. */
  async settle(): Promise<void> {
    const { client, clock, onWait } = this.#options;
    using _ = onWait?.({ cause: "starting", message: "waiting for the local etcd member to catch up" });
    for (let polls = 0; ; polls++) {
      const members = await retryUntilAvailable(this.#options, () => listMembers(client));
      const own = members.find((member) => peerUrlOf(member) === this.#member?.settings.peer);
      if (own === undefined && this.#member !== null) {
        await this.#rejoin();
        continue;
      }
      if (own?.isLearner !== true || this.#member?.isDamaged === true) {
        // A node that lost its disk while all other nodes were down may have bootstrapped another cluster at its
        // address.
        client.pin();
        this.#useMembers(members);
        await this.#awaitFirstRead(own);
        return void this.#supervise();
      }
      await promoteMember(client, own).catch(async (error: unknown) => {
        const what = "waiting for the local etcd member to catch up";
        if (polls % pollsPerWarning === pollsPerWarning - 1) this.#options.logger.warn(what, { reason: String(error) });
        await pause(clock, pollMilliseconds.short);
      });
    }
  }

  /**
   * Gives the local member new certificates. Restarts it if the CAs have changed, because etcd reads them only once.
   * @throws Error if a restart is due while a member is not healthy
   */
  useTls(tls: NodeTls): Promise<void> {
    return this.#turn.run(async () => {
      const member = this.#member;
      if (member === null) return;
      await writeMemberTls(member.settings.folder, tls);
      if (this.#trusted === trustedBy(tls)) return;
      const unhealthy = (await this.#refresh()).members.find(({ state }) => state !== "healthy");
      if (unhealthy !== undefined) throw new Error(`the etcd member ${unhealthy.url} is not healthy`);
      const program = await programForRestart(this.#options, member.settings.folder);
      await this.#handOverLeadership(member);
      // This restart ends the quorum. The nodes must first renew the leases that the previous restart has used up.
      if (this.status?.failuresTolerated === 0) await pause(this.#options.clock, pollMilliseconds.idle);
      await member.kill();
      this.#trusted = trustedBy(tls);
      this.#run({ ...member.settings, program, beginning: { kind: "again" } });
      await this.#awaitFirstRead(
        this.#listed.find((each) => peerUrlOf(each) === member.settings.peer),
        this.restarts,
      );
    });
  }

  /** Keeps this node from handing the leadership to the witness, whose machine may be slow. */
  noteWitness(name: string | null): void {
    this.#witness = name === null ? null : memberOf(this.#options.config.cluster, name).client;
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
    const wanted = this.#peersOf([...memberNames(state), ...running]);
    for (const member of members) {
      const peer = peerUrlOf(member);
      if (wanted.has(peer)) continue;
      await removeMember(client, member);
      logger.info("removed the etcd member of a removed node", { member: peer });
    }
  }

  /** Stops and removes the local member after this node was removed from the cluster. */
  async leave(): Promise<void> {
    const { client, clock, logger } = this.#options;
    this.#isStopping = true;
    for (const until = clock.now() + leaveMilliseconds; clock.now() < until;) {
      try {
        // Stop first, so that a leader transfers leadership. With two members, the removal needs both votes.
        if (votersOf(await listMembers(client)).length > 2) await this.stop();
        await this.removeLeft();
        break;
      } catch (error) {
        logger.debug("failed to remove the local etcd member", { error: String(error) });
        await pause(clock, pollMilliseconds.short);
      }
    }
    await this.stop();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#survey[Symbol.dispose]();
    // A stopping etcd chooses the member with the oldest connection, which is usually the witness.
    if (this.#member !== null && this.#witness !== null) await this.#handOverLeadership(this.#member);
    await this.#member?.stop();
  }

  /** Probes all members now. */
  async #refresh(): Promise<EtcdStatus> {
    this.#listed = await listMembers(this.#options.client).catch(() => this.#listed);
    this.status = await this.#survey.read(this.#listed);
    return this.status;
  }

  /** Replaces a member that restarted from its data while no peer was reachable, but had been removed from etcd. */
  async #rejoin(): Promise<void> {
    await this.#member?.stop();
    await pause(this.#options.clock, pollMilliseconds.short);
    this.#run(await planMemberStartup(this.#options));
  }

  /** Gives a starting member some time, so that a healthy node is ready as soon as it listens. */
  async #awaitFirstRead(own: NumberedMember | undefined, restarts = 0): Promise<void> {
    const { clock } = this.#options;
    if (own === undefined || this.#member === null) return;
    using survey = new MemberSurvey(this.#options.client);
    const member = { ...own, clientURLs: [this.#member.settings.client] };
    for (
      const until = clock.now() + firstReadMilliseconds;
      this.restarts === restarts && !this.#isStopping && clock.now() < until;
    ) {
      if ((await survey.probe(member)).state === "healthy") return this.#noteHealthy();
      await pause(clock, pollMilliseconds.short);
    }
  }

  /** Runs beside the node's reconcile loop, which makes no progress without a quorum. */
  async #supervise(): Promise<void> {
    const { clock, logger } = this.#options;
    while (!this.#isStopping) {
      try {
        await this.#turn.run(async () => {
          const { restarts } = this;
          const status = await this.#refresh();
          // After an exit during the survey, its result is out of date.
          if (this.#member !== null && restarts === this.restarts) await this.#reconcile(this.#member, status);
        });
      } catch (error) {
        const reason = String(error);
        const level = this.#state === "healthy" || reason === this.#lastFailure ? "debug" : "warn";
        logger[level]("local etcd member is not restored yet; retrying", { reason });
        this.#lastFailure = reason;
      }
      const isHealthy = this.status?.members.every(({ state }) => state === "healthy") === true;
      const interval = this.obstacle === null ? pollMilliseconds.idle : pollMilliseconds.normal;
      await pauseWhileQuiet(clock, interval, () => isHealthy && this.isQuiet());
    }
    this.#survey[Symbol.dispose]();
  }

  async #reconcile(member: LocalMember, status: EtcdStatus): Promise<void> {
    if (this.#isStopping) return;
    if (this.#state === "vacant") return this.#enroll(member.settings);
    const state = status.members.find(({ url }) => url === member.settings.client)?.state ?? "down";
    if (state === "healthy") {
      this.#noteHealthy();
      return this.#upgradeIfOrdered(member, status);
    }
    // Without a quorum, no member serves reads. The node reports that as a reason of its own.
    if (state !== "stalled" || status.hasQuorum) this.#failedProbes++;
    if (this.#state === "healthy" && this.#failedProbes >= failedProbesMax) this.#state = "down";
    if (member.isDamaged) return this.#vacate(member, status);
    const own = this.#listed.find((each) => peerUrlOf(each) === member.settings.peer);
    if (own?.isLearner === true) await promoteMember(this.#options.client, own);
  }

  #noteHealthy(): void {
    if (this.#state === "replacing") this.#options.logger.info("local etcd member was replaced");
    this.#state = "healthy";
    this.#failedProbes = 0;
    if (this.#member === null) return;
    this.#member.noteHealthy();
    this.#options.client.prefer(this.#member.settings.client);
  }

  /** Sets damaged data aside, but only while a majority without this member has every committed entry. */
  async #vacate(member: LocalMember, { members }: EtcdStatus): Promise<void> {
    const { client, name, clock, logger } = this.#options;
    const { folder, peer } = member.settings;
    const isAbandoned = (await countDamagedCopies(folder)) >= damagedCopiesMax;
    this.#state = isAbandoned ? "abandoned" : "damaged";
    if (isAbandoned) throw new Error(`too many replacements: check the disk, then move ${folder}.damaged-* elsewhere`);
    const listed = this.#listed;
    if (members.filter(({ state }) => state === "healthy").length < majorityOf(votersOf(listed).length))
      throw new Error("the other members have no quorum: keep all data directories, and see akasa cluster status");
    if (listed.some((each) => each.isLearner === true && peerUrlOf(each) !== peer))
      throw new Error("another member is being added");
    if (!memberNames((await readClusterState(client)) ?? { list: [] }).includes(name)) return;
    // Fails before anything has changed if this node lacks the cluster's version.
    await programForLearner(this.#options);
    if (this.#isStopping) return;
    await member.stop();
    // A node that stops after this step starts without a member, and then adds one.
    const kept = await setDataAside(folder, clock.wallTime());
    this.#state = "vacant";
    logger.error("local etcd member is damaged; replacing it", { kept });
  }

  async #enroll(settings: MemberSettings): Promise<void> {
    const members = await enrollLearner(this.#options, settings.peer);
    const program = await programForLearner(this.#options);
    this.#useMembers(members);
    this.#state = "replacing";
    this.#run({ ...settings, program, beginning: { kind: "existing", peers: members.map(peerUrlOf) } });
  }

  /** Restarts the member on the next minor version if `akasa cluster upgrade-etcd` has ordered that. */
  async #upgradeIfOrdered(member: LocalMember, { members }: EtcdStatus): Promise<void> {
    const { client, name, logger } = this.#options;
    const { minor, version: from } = member.settings.program;
    if (members.some(({ state, version }) => state !== "healthy" || (minorOf(version) ?? 0) < minor)) return;
    if ((await takeUpgradeOrder(client, name)) !== minor + 1) return;
    const program = (await findEtcdPrograms()).find((each) => each.minor === minor + 1);
    if (program === undefined) return logger.error("etcd upgrade skipped: the next version is not installed", { from });
    logger.info("upgrading the local etcd member", { from, to: program.version });
    this.#state = "down";
    await this.#handOverLeadership(member);
    await member.stop();
    this.#run({ ...member.settings, program, beginning: { kind: "again" } });
  }

  /** etcd transfers leadership only after its clients have left, but this node keeps its streams open. */
  async #handOverLeadership(member: LocalMember): Promise<void> {
    const { client } = this.#options;
    const excluded = new Set([member.settings.client, this.#witness]);
    const healthy = this.status?.members.find(({ url, state }) => state === "healthy" && !excluded.has(url));
    const successor = healthy && this.#listed.find(({ clientURLs }) => clientURLs?.includes(healthy.url));
    if (successor !== undefined && (await leaderOf(client).catch(() => null)) === member.settings.client) {
      using own = client.limitedTo([member.settings.client]);
      await own.call("/v3/maintenance/transfer-leadership", { targetID: successor.ID }).catch(() => {
        // The other members hold an election instead.
      });
    }
  }

  #peersOf(names: readonly string[]): ReadonlySet<string> {
    return new Set(names.map((name) => memberOf(this.#options.config.cluster, name).peer));
  }

  /** Prefers the local member, so that the log does not cross the network twice. */
  #useMembers(members: readonly EtcdMember[]): void {
    const own = this.#member?.settings.client;
    const urls = clientUrlsOf(members).toSorted((one, other) => Number(other === own) - Number(one === own));
    if (urls.length > 0) this.#options.client.setUrls(urls);
  }

  #run(settings: MemberSettings | null): void {
    if (this.#isStopping) return;
    const onExit = (): void => {
      this.restarts++;
      if (this.#state === "healthy") this.#state = "down";
      // The member of a removed node exits when its removal is committed.
      if (this.#isStopping) void this.#member?.stop();
    };
    this.#member = settings === null ? null : new LocalMember(this.#options, settings, onExit);
  }
}

/** Identifies a set of CAs, whatever their order. */
function trustedBy(tls: NodeTls | null): string {
  return (tls?.ca ?? "").split("-----BEGIN").toSorted().join();
}
