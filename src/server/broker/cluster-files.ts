// Connects a cluster node's replicated configuration to the broker, which validates and loads the files.
import { AkasaError, type CheckedFile } from "../../foundation/base/mod.ts";
import type { ConfigurationHost, NodeConfiguration } from "../cluster/mod.ts";
import { type Config, type HookReference, newFilesMarkerOf } from "../../foundation/config/mod.ts";
import type { ChangeFlowArgs, ChangeRuleArgs, FilePlan } from "../operations/mod.ts";
import type { Broker, ClusterFiles, FileSwap, RemovalOutcome, UploadOutcome } from "../shard/mod.ts";
import { ConfigurationCatalog } from "./configuration-catalog.ts";
import { literalSecretIn } from "./literal-secret.ts";

const secretAdvice = "a cluster does not replicate secrets; put it in a connection file or an environment variable";

/** The broker's side of the replicated configuration. It exists before the node joins. */
export class FileHost implements ConfigurationHost {
  readonly catalog: ConfigurationCatalog;
  readonly newFilesMarker: string | null;
  /** True once the files are up to date for the first time. */
  hasSynchronized = false;
  /** The functions that load changed files. */
  readonly loaders: Set<() => Promise<unknown>> = new Set();

  constructor(config: Config) {
    this.catalog = new ConfigurationCatalog(config);
    this.newFilesMarker = config.managed_files ? newFilesMarkerOf(config) : null;
  }

  async reload(): Promise<void> {
    await Promise.all(Array.from(this.loaders, (load) => load()));
  }

  onSynchronized(): void {
    this.hasSynchronized = true;
  }
}

/** Dependencies of a {@link ReplicatedFiles}. */
export interface ReplicatedFilesOptions {
  readonly config: Config;
  readonly host: FileHost;
  readonly configuration: NodeConfiguration;
  readonly broker: Pick<Broker, "call">;
  readonly sharedText: ClusterFiles["sharedText"];
}

/** Changes the files of all nodes through the replicated configuration. */
export class ReplicatedFiles implements ClusterFiles {
  readonly #options: ReplicatedFilesOptions;

  constructor(options: ReplicatedFilesOptions) {
    this.#options = options;
  }

  isReplicated(path: string): boolean {
    return this.#options.configuration.isReplicated(path);
  }

  edit(path: string, edit: (copy: string) => Promise<void>): Promise<readonly string[]> {
    return this.#options.configuration.editFile(path, edit);
  }

  removeElsewhere(path: string, name: string): Promise<RemovalOutcome> {
    return this.#options.configuration.removeElsewhere(path, name);
  }

  async changeRule(args: ChangeRuleArgs): Promise<UploadOutcome> {
    return this.#commit(await this.#options.broker.call("planRuleChange", args), args.change.action);
  }

  async changeFlow(args: ChangeFlowArgs): Promise<UploadOutcome> {
    const { broker, config } = this.#options;
    const { flows_dir: directory } = config;
    const plan = directory === null ? null : await broker.call("planFlowChange", { ...args, directory });
    return this.#commit(plan, args.change.action);
  }

  async swap(change: FileSwap): Promise<readonly string[] | null> {
    const { document, content } = change;
    const secret = content === null || document.startsWith("connections/") ? null : literalSecretIn(content);
    if (secret !== null) throw new AkasaError("config_invalid", `${secret}: looks like a secret: ${secretAdvice}`);
    return this.#options.configuration.swapFile(change);
  }

  readonly sharedText: ClusterFiles["sharedText"] = (id) => this.#options.sharedText(id);

  setHooks(hooks: readonly HookReference[]): void {
    this.#options.host.catalog.setHooks(hooks);
  }

  onChange(load: () => Promise<unknown>): Disposable {
    const { loaders } = this.#options.host;
    loaders.add(load);
    return { [Symbol.dispose]: () => void loaders.delete(load) };
  }

  async #commit(plan: FilePlan | null, action: string): Promise<UploadOutcome> {
    if (plan?.ok !== true) return { problem: plan?.error ?? null, unapplied: [] };
    const secret = this.#secretIn(plan);
    if (secret !== null) return { problem: `${secret} looks like a secret: ${secretAdvice}`, unapplied: [] };
    try {
      const isRollback = action === "back";
      const unapplied = await this.#options.configuration.replaceFile(plan.path, plan.content, { isRollback });
      return { problem: "", unapplied };
    } catch (error) {
      if (!(error instanceof AkasaError) || error.code === "broker_unreachable") throw error;
      return { problem: error.message, unapplied: [] };
    }
  }

  #secretIn({ path, content }: CheckedFile): string | null {
    const isBinary = this.#options.host.catalog.list().some((file) => file.path === path && file.isBinary === true);
    return isBinary ? null : literalSecretIn(content);
  }
}
