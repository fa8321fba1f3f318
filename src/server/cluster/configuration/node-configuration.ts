// Connects the replicated configuration to a real node: its etcd client, its disk, and the commands on its machine.
import { rm, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import {
  AkasaError,
  type Clock,
  fileSignature,
  finishInSlices,
  type Logger,
  packageVersion,
  pause,
  randomToken,
  systemReason,
  unpredictableRandom,
} from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import type { ConfigurationDrift, FileSwap, NodeProblem, NodeStatus, SharedProblem } from "../../shard/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { EtcdSpace } from "../etcd/etcd-space.ts";
import { readClusterState } from "../node/membership.ts";
import { type ChangeRequest, type ChangeResponse, RequestInbox, withRealPath } from "./change-requests.ts";
import {
  type DocumentCatalog,
  type DocumentChange,
  type DocumentFile,
  type LineFormat,
  type Member,
  type NodeFiles,
  removedContent,
  type SettingsReport,
} from "./document.ts";
import { localDisk, readIfPresent } from "./document-disk.ts";
import { changesOf, differenceOf } from "./entries.ts";
import { ReplicatedConfiguration } from "./replicated-configuration.ts";
import { type RunningSettings, SettingsDigests } from "./shared-settings.ts";

/** The broker's side of the replicated configuration. */
export interface ConfigurationHost extends NodeFiles {
  /** The configuration in effect. A reload replaces the object. */
  readonly config: Config;
  /** Returns what the node is running; null until its shards have started. */
  running(): Promise<RunningSettings | null>;
  /** The problems that the other nodes show for this node. */
  readonly problems: readonly SharedProblem[];
  /** Called whenever the node has brought its files up to date before it joins. */
  onSynchronized(): void;
}

/** Dependencies of a {@link NodeConfiguration}. */
export interface NodeConfigurationOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly clock: Clock;
  readonly logger: Logger;
  /** See `ReadinessProbes.address`. */
  readonly keepalivedAddress: () => string | undefined;
}

const requestPollMilliseconds = 200;

/** The digests are computed at most once in this time, although each replicated change sends a report. */
const compareMilliseconds = 900;

/**
 * The replicated configuration of a cluster node. The methods that change a file return the nodes that have not applied
 * the change, and throw AkasaError `broker_unreachable`, `usage` or `file_unwritable`.
 */
export class NodeConfiguration {
  readonly #options: NodeConfigurationOptions;
  readonly #catalog: DocumentCatalog;
  readonly replicated: ReplicatedConfiguration;
  /** By path. */
  readonly #inboxes = new Map<string, RequestInbox>();
  readonly #onSynchronized: () => void;
  #serving: Promise<void> | null = null;
  readonly #digests = new SettingsDigests();
  #compared: { readonly at: number; readonly digests: SettingsReport["digests"] } = { at: -Infinity, digests: {} };
  #closed = false;

  constructor(options: NodeConfigurationOptions, host: ConfigurationHost) {
    const { name: node, client, clock, logger } = options;
    const space = new EtcdSpace({ client, clock, isManaged: false });
    this.#options = options;
    this.#catalog = host.catalog;
    this.#onSynchronized = () => host.onSynchronized();
    this.replicated = new ReplicatedConfiguration({
      node,
      client,
      clock,
      logger,
      catalog: host.catalog,
      hasNewFiles: host.hasNewFiles,
      wasStandalone: host.wasStandalone,
      disk: localDisk(node),
      random: unpredictableRandom(),
      finish: finishInSlices,
      usage: () => space.usage(),
      members: () => readMembers(client),
      settings: () => this.#settingsOf(host),
      reload: () => host.reload(),
    });
  }

  /** Like {@link ReplicatedConfiguration.synchronize}, and then keeps the files up to date until {@link close}. */
  readonly synchronize = async (): Promise<string | null> => {
    const reason = await this.replicated.synchronize();
    if (reason !== null) return reason;
    this.#onSynchronized();
    if (this.#serving !== null || this.#closed) return null;
    void this.replicated.run();
    this.#serving = this.#serveRequests();
    return null;
  };

  /** The drift among the nodes that are running. */
  driftAmong(nodes: readonly NodeStatus[]): readonly ConfigurationDrift[] {
    return this.replicated.driftAmong(runningNamesOf(nodes));
  }

  /** The problems that the other running nodes have reported. */
  problemsAmong(nodes: readonly NodeStatus[]): readonly NodeProblem[] {
    return this.replicated.problemsOf(runningNamesOf(nodes).filter((name) => name !== this.#options.name));
  }

  isReplicated(path: string): boolean {
    return this.#find(path) !== undefined;
  }

  /**
   * Runs `edit` on a copy of the up-to-date file, and commits the result if `edit` has written the copy.
   * @param edit runs again after a conflict
   */
  editFile(path: string, edit: (copy: string) => Promise<void>): Promise<readonly string[]> {
    const file = this.fileAt(path);
    return this.replicated.change(file, async (): Promise<DocumentChange | null> => {
      const before = await readIfPresent(file.path);
      const content = await editCopy(file.path, before, edit);
      if (content === null) return null;
      if (file.lines === undefined) return { kind: "content", content };
      const entries = await finishInSlices(
        changesOf(await finishInSlices(differenceOf(before, content)), file.lines, before),
      );
      return entries.length === 0 ? null : { kind: "entries", entries };
    });
  }

  /** Commits validated content for a whole file. */
  replaceFile(path: string, content: Uint8Array, { isRollback }: { isRollback: boolean }): Promise<readonly string[]> {
    return this.replicated.change(this.fileAt(path), (local) => {
      const isRepeated = isRollback && local.takeRollback();
      return Promise.resolve(isRepeated ? null : { kind: "content", content: Buffer.from(content), isRollback });
    });
  }

  /** Creates, replaces or deletes a whole file. Returns null, and changes nothing, if its content is not `before`. */
  async swapFile({ document, path, before, content }: FileSwap): Promise<readonly string[] | null> {
    const file = this.#find(path) ?? this.#catalog.creatable(document) ?? this.fileAt(path);
    if (content === null && file.isRemovable !== true) throw new AkasaError("usage", `${path} cannot be deleted`);
    let isCurrent = false as boolean;
    const unapplied = await this.replicated.change(file, async () => {
      const current = await readIfPresent(file.path);
      isCurrent = current === null || before === null ? current === before : current.equals(before);
      return isCurrent ? { kind: "content", content: content === null ? removedContent : Buffer.from(content) } : null;
    });
    return isCurrent ? unapplied : null;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.replicated.close();
    for (const inbox of this.#inboxes.values()) await inbox.close();
  }

  async #settingsOf(host: ConfigurationHost): Promise<SettingsReport> {
    const { clock, keepalivedAddress } = this.#options;
    if (clock.now() - this.#compared.at >= compareMilliseconds) {
      const [at, running] = [clock.now(), await host.running()];
      if (running !== null) this.#compared = { at, digests: await this.#digests.of(running) };
    }
    const floatingAddress = host.config.cluster?.floating_address ?? undefined;
    return {
      version: packageVersion(),
      digests: this.#compared.digests,
      floatingAddress,
      local: host.config.cluster?.local_settings,
      keepalivedAddress: floatingAddress === undefined ? undefined : keepalivedAddress(),
      problems: host.problems,
    };
  }

  #find(path: string): DocumentFile | undefined {
    return this.#catalog.list().find((file) => file.path === resolve(path) && file.isPrivate !== true);
  }

  /** @throws AkasaError `usage` if the file is not replicated */
  fileAt(path: string): DocumentFile {
    const file = this.#find(path);
    if (file === undefined) throw new AkasaError("usage", `${path} is not replicated; change it on every node`);
    return file;
  }

  async #serveRequests(): Promise<void> {
    const { clock, logger } = this.#options;
    while (!this.#closed) {
      for (const file of this.replicated.files()) {
        const { lines: format, path } = file;
        if (format === undefined) continue;
        const inbox = this.#inboxes.get(path) ?? new RequestInbox(path, this.#options.name);
        this.#inboxes.set(path, inbox);
        await inbox
          .serve((request) => this.#handle(file, format, request))
          .catch((error: unknown) => logger.warn("cannot respond to a command", { reason: systemReason(error) }));
      }
      await pause(clock, requestPollMilliseconds);
    }
  }

  async #handle(file: DocumentFile, format: LineFormat, request: ChangeRequest): Promise<ChangeResponse> {
    const entries = await finishInSlices(changesOf(request, format));
    if (entries.length === 0 && request.removes !== null) {
      const { isRemoved, unapplied } = await this.replicated.removeElsewhere(file, request.removes);
      return { ok: true, isChanged: isRemoved, unapplied };
    }
    const unapplied = await this.replicated.change(file, async (): Promise<DocumentChange | null> => {
      if (entries.length === 0) return null;
      const current = await readIfPresent(file.path);
      return { kind: "entries", entries: await finishInSlices(changesOf(request, format, current)) };
    });
    return { ok: true, isChanged: entries.length > 0, unapplied };
  }
}

function runningNamesOf(nodes: readonly NodeStatus[]): string[] {
  return nodes.flatMap(({ name, state }) => (state === "gone" ? [] : [name]));
}

async function readMembers(client: EtcdClient): Promise<readonly Member[]> {
  const state = await readClusterState(client);
  return (state?.list ?? []).flatMap(({ name, hasLeft, servesOnly }, node) => {
    const isAwaited = servesOnly !== true;
    const isRunning = state?.nodes.has(node) === true;
    return hasLeft ? [] : [{ name, isRunning, isAwaited, isFounder: name === state?.restoredOn }];
  });
}

/** Returns the edited content, or null if `edit` has not written the copy. */
async function editCopy(
  path: string,
  content: Buffer | null,
  edit: (copy: string) => Promise<void>,
): Promise<Buffer | null> {
  // Beside the file, so that a change to a read-only directory fails before it is committed.
  const copy = `${path}.${randomToken()}.new`;
  try {
    if (content !== null) await writeFile(copy, content, { mode: 0o600 });
    const signature = await fileSignature(copy);
    await edit(copy);
    return (await fileSignature(copy)) === signature ? null : await readIfPresent(copy);
  } catch (error) {
    if (!(error instanceof Error && "syscall" in error)) throw withRealPath(error, copy, path);
    const advice = "nothing was changed; edit the source of a read-only file instead";
    throw new AkasaError("file_unwritable", `${path}: cannot be written (${systemReason(error)}): ${advice}`);
  } finally {
    await rm(copy, { force: true }).catch(() => {
      // A read-only file system rejects even the removal of a file that does not exist.
    });
  }
}
