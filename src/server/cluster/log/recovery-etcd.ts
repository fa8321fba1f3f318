import { cp, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pause, randomToken, AkasaError } from "../../../foundation/base/mod.ts";
import { clientUrlsOf } from "../etcd/etcd-members.ts";
import { readDataVersion, recordDataVersion } from "../etcd/data-version.ts";
import { type EtcdProgram, findEtcdPrograms } from "../etcd/etcd-programs.ts";
import { programForFounder, programForMember } from "../etcd/version-choice.ts";
import { EtcdProcess, type MemberSettings } from "../etcd/etcd-process.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { readClusterState } from "../node/membership.ts";
import { probePeers, type MemberOptions } from "../etcd/member-startup.ts";
import {
  atOtherPorts,
  hasMemberData,
  memberFolders,
  type MemberConfig,
  prepareMemberConfig,
} from "../etcd/member-config.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { withKnownNodes } from "../node/known-nodes.ts";

/** Startup timeout of a member, which reads all its data before it responds. */
const startMilliseconds = 120_000;

/** Runs the managed etcd member of the surviving node during disaster recovery. Does not keep the process alive. */
export class RecoveryEtcd {
  readonly #options: MemberOptions;
  readonly #site: MemberConfig;
  #process: EtcdProcess | null = null;
  /** A recovery keeps the version of the old member, which the other machines have too. */
  #program: EtcdProgram;

  private constructor(options: MemberOptions, site: MemberConfig, program: EtcdProgram) {
    this.#program = program;
    this.#options = options;
    this.#site = site;
  }

  /** @throws AkasaError `usage` if the other nodes have a quorum; `address_in_use`, `config_invalid` and others */
  static async open(options: MemberOptions): Promise<RecoveryEtcd> {
    const { config, name, clock } = options;
    await checkAlone(options, (await withKnownNodes(config)).cluster.nodes);
    const program = programForFounder(await findEtcdPrograms(), []);
    return new RecoveryEtcd(options, await prepareMemberConfig(config, name, clock), program);
  }

  /**
   * Starts a single-member etcd on a copy of the local member's data and points the client at it. The copy and its
   * random ports keep the inspection free of side effects. Returns false if the member has no data.
   * @throws AkasaError `store_damaged`
   */
  async inspectOld(): Promise<boolean> {
    const { own, other } = memberFolders(this.#options.config, this.#options.name);
    const old = (await hasMemberData(own)) ? own : other;
    if (!(await hasMemberData(old))) return false;
    this.#program = programForMember(await findEtcdPrograms(), await readDataVersion(old), []);
    const folder = this.#copy;
    await rm(folder, { recursive: true, force: true });
    await cp(old, folder, { recursive: true });
    const site = await atOtherPorts(this.#site);
    await this.#run({ ...site, folder, beginning: { kind: "alone" } });
    return true;
  }

  /**
   * Replaces the local member with a new, empty one and points the client at it. Members of lost nodes cannot join it.
   */
  async replaceMember(): Promise<void> {
    await this[Symbol.asyncDispose]();
    const site = this.#site;
    await rm(join(site.folder, "member"), { recursive: true, force: true });
    await rm(memberFolders(this.#options.config, this.#options.name).other, { recursive: true, force: true });
    await this.#run({ ...site, beginning: { kind: "new", peers: [site.peer], token: randomToken() } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.stop();
    await rm(this.#copy, { recursive: true, force: true });
  }

  get #copy(): string {
    return `${this.#site.folder}.copy`;
  }

  async #run(settings: Omit<MemberSettings, "program">): Promise<void> {
    const { client, clock, logger } = this.#options;
    await recordDataVersion(settings.folder, this.#program.minor);
    this.#process = new EtcdProcess({ ...settings, program: this.#program }, { clock, logger });
    const life: { reason: string | null } = { reason: null };
    void this.#process.ended.then((reason) => (life.reason = reason));
    client.direct = { url: settings.client, address: settings.address };
    client.setUrls([settings.client]);
    for (const until = clock.now() + startMilliseconds; !(await hasQuorum(client));) {
      if (life.reason !== null || clock.now() > until) {
        const folder = dirname(this.#site.folder);
        const advice = `recover on another storage node, or move ${folder} elsewhere to use only the local database`;
        throw new AkasaError("store_damaged", `etcd failed to start (${life.reason ?? "no response"}): ${advice}`);
      }
      await pause(clock, pollMilliseconds.short);
    }
  }
}

/** @throws AkasaError `usage` if these nodes, which may be missing from the configuration, have a quorum */
export async function checkAlone(options: MemberOptions, nodes: readonly string[]): Promise<void> {
  const members = (await probePeers(options, nodes)).flatMap((answer) =>
    answer.kind === "member" ? answer.members : [],
  );
  const urls = [...new Set(clientUrlsOf(members))];
  if (urls.length === 0) return;
  using client = new EtcdClient({ urls, clock: options.clock, tls: options.tls });
  if (await hasQuorum(client))
    throw new AkasaError(
      "usage",
      "nothing to recover: a majority of the storage nodes is running; see akasa cluster leave",
    );
}

function hasQuorum(client: EtcdClient): Promise<boolean> {
  return readClusterState(client).then(
    () => true,
    () => false,
  );
}
