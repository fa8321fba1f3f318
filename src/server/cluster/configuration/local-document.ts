// Keeps one local file up to date with its document in etcd, and distinguishes manual edits from outdated files.
import { AkasaError, type Clock, decodeText, type Logger, systemReason } from "../../../foundation/base/mod.ts";
import { EtcdError, EtcdUnavailable } from "../etcd/etcd-client.ts";
import {
  digestOf,
  type DocumentChange,
  type DocumentFile,
  type FileReport,
  type Head,
  type LineFormat,
  type NodeFiles,
  type NodeReport,
  outlastsAbsence,
  removedContent,
} from "./document.ts";
import { type DocumentDisk, isReadOnlyError, privateDigestOf } from "./document-disk.ts";
import { type DocumentStore, type DocumentStoreOptions, SegmentReplaced } from "./document-store.ts";
import { changesBetween, differenceOf, digestOfLines, withEntries } from "./entries.ts";

/** Dependencies of a {@link LocalDocument}. */
export interface LocalDocumentOptions extends Pick<DocumentStoreOptions, "finish">, NodeFiles {
  readonly store: DocumentStore;
  /** What this node last reported about the same disk, if it ran 0.4.0 then. */
  readonly reportBeforeUpgrade: () => NodeReport | null;
  /** False while the node loads its files at startup. */
  readonly hasStarted: () => boolean;
  readonly disk: DocumentDisk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What a node remembers about a file across restarts. */
interface FileState {
  readonly epoch: string;
  /** The latest version that was applied. */
  readonly version: number;
  /** The file's digest when the node last read or wrote it. */
  readonly digest: string;
  /** True if another program has changed the file, so that it may disagree with the applied version. */
  readonly isEdited: boolean;
  /** Digests of the lines or files that the cluster has replaced. They identify an outdated file. */
  readonly superseded: readonly string[];
}

/** A failed attempt to apply a version. */
interface Failure {
  readonly problem: string;
  readonly isReadOnly: boolean;
  readonly version: number;
  readonly retryAt: number;
}

/** The result of applying a version to the file's content. */
interface Update {
  /** Null if the file already has this content. */
  readonly content: Buffer | null;
  readonly superseded: readonly string[];
  /** The users or keys that the version removes. */
  readonly removed: readonly string[];
  /** The users or keys whose lines change, each with whether the file had the name before. */
  readonly changed: ReadonlyMap<string, boolean>;
  /** True if the file keeps lines that etcd lacks. */
  readonly hasMore?: boolean;
}

const noState: FileState = { epoch: "", version: 0, digest: "", isEdited: false, superseded: [] };
const noUpdate: Update = { content: null, superseded: [], removed: [], changed: new Map() };
const standaloneAdvice = "import it on a running node, or delete managed/.standalone to have it replaced";
const supersededMax = 10_000;
const retryMilliseconds = { readOnly: 10_000, other: 1000 } as const;

/** How long a repeated rollback counts as part of the same script. After that, it undoes the first rollback. */
const repeatedRollbackMilliseconds = 60_000;

/** How long a saved file must stay unchanged, so that an editor's intermediate states are not committed. */
const settleMilliseconds = 500;

/** One configuration file of this node. */
export class LocalDocument {
  readonly file: DocumentFile;
  /** The digest of the content that could not be imported, so that the attempt is not repeated. */
  refusedDigest: string | null = null;
  readonly #options: LocalDocumentOptions;
  /** Null until the file has been read for the first time. */
  #state: FileState | null = null;
  #signature = "";
  #failure: Failure | null = null;
  /** Names that were removed through another node, and whose removal has not been requested from this node yet. */
  readonly #removedElsewhere = new Set<string>();
  /** When a rollback that was requested from another node was applied. */
  #rolledBackAt = -Infinity;
  /** When an edit that is to be committed was detected; null if there is none. */
  #savedAt: number | null = null;

  constructor(file: DocumentFile, options: LocalDocumentOptions) {
    this.file = file;
    this.#options = options;
  }

  get report(): FileReport {
    const { version, digest, epoch } = this.#state ?? noState;
    const failure = this.#failure;
    return {
      version: epoch === this.#head?.epoch ? version : 0,
      digest,
      ...(this.file.isManaged === true ? { isManaged: true } : {}),
      ...(failure === null
        ? {}
        : { failedVersion: failure.version, problem: failure.problem, isReadOnly: failure.isReadOnly }),
    };
  }

  /** True if the file is managed, and etcd has all of its content. */
  get isHeld(): boolean {
    const { isManaged, lines } = this.file;
    return isManaged === true && (lines === undefined ? (this.#head?.segments.length ?? 0) : this.#importedVersion) > 0;
  }

  /** True if the file is missing, or has no more content than a new file. */
  get isBlank(): boolean {
    return ["", digestOf(this.file.initialText ?? "")].includes(this.report.digest);
  }

  /** True if the file may disagree with its document because another program has written it. */
  get mayDisagree(): boolean {
    return this.#state?.isEdited === true || this.#failure?.isReadOnly === true;
  }

  /** True if the managed file was saved or deleted while this node ran, and that change is not committed yet. */
  get isSaved(): boolean {
    return this.#savedAt !== null;
  }

  /** True if the file was saved so recently that it may change again. */
  get isSettling(): boolean {
    return this.#savedAt !== null && this.#options.clock.now() - this.#savedAt < settleMilliseconds;
  }

  /** Records that a version came from this file. Applying that version would overwrite a later edit. */
  async noteCommitted(version: number): Promise<void> {
    this.#savedAt = null;
    await this.#remember({ ...(this.#state ?? noState), epoch: this.#head?.epoch ?? "", version, isEdited: false });
  }

  /** True if etcd has a version that the file lacks, and no attempt to apply it has failed. */
  get isBehind(): boolean {
    const version = this.#head?.version ?? 0;
    return this.report.version !== version && this.#failure?.version !== version;
  }

  /** Returns true once for each removal through another node, so that a script can repeat it on every node. */
  takeRemoval(name: string): boolean {
    return this.#removedElsewhere.delete(name);
  }

  /** Like {@link takeRemoval}, for a rollback. */
  takeRollback(): boolean {
    const isRecent = this.#options.clock.now() - this.#rolledBackAt < repeatedRollbackMilliseconds;
    this.#rolledBackAt = -Infinity;
    return isRecent;
  }

  /**
   * Detects edits and applies the current version. Returns true if the file has a new version. File errors go into the
   * {@link report}.
   * @throws EtcdUnavailable, EtcdError, SegmentReplaced
   */
  async update(): Promise<boolean> {
    const { disk, clock, logger } = this.#options;
    const head = this.#head;
    const version = head?.version ?? 0;
    const signature = await disk.signature(this.file);
    const isDue = this.isBehind || clock.now() >= (this.#failure?.retryAt ?? Infinity);
    if (signature === this.#signature && !isDue) return false;
    try {
      const isUpdated = await this.#update(head, signature);
      this.#failure = null;
      return isUpdated;
    } catch (error) {
      if (error instanceof EtcdUnavailable || error instanceof EtcdError || error instanceof SegmentReplaced)
        throw error;
      const isSystemError = error instanceof Error && "syscall" in error;
      const problem = isSystemError ? `${this.file.path}: ${systemReason(error)}` : (error as Error).message;
      if (problem !== this.#failure?.problem || version !== this.#failure.version) {
        logger.error("cannot apply the cluster configuration to a file", { document: this.file.id, problem });
      }
      const isReadOnly = isReadOnlyError(error);
      const retryAt = clock.now() + retryMilliseconds[isReadOnly ? "readOnly" : "other"];
      this.#failure = { problem, isReadOnly, version, retryAt };
      this.#signature = signature;
      return false;
    }
  }

  /**
   * The change that makes the managed file the content of its document.
   * @throws AkasaError if the file must not be imported; like {@link update}
   */
  async asImport(): Promise<DocumentChange> {
    const { catalog, disk, finish } = this.#options;
    const { path, lines, isRemovable } = this.file;
    const content = await disk.read(this.file);
    if ((content === null && isRemovable !== true) || (await this.#digestOf(content)) !== this.report.digest)
      throw new AkasaError("usage", `${path} is missing or is being edited`);
    if (content === null) return { kind: "content", content: removedContent, isImport: true };
    await catalog.checkImport(this.file, content);
    if (lines === undefined) return { kind: "content", content, isImport: true };
    const stored = await this.#storedLines(this.#head?.segments ?? [], lines, null);
    return { kind: "entries", entries: await finish(changesBetween(stored, content, lines)), isImport: true };
  }

  /** The change that makes the document agree with the deployed file, or null if they already agree. */
  async retirement(head: Head): Promise<DocumentChange | null> {
    const { content, changed } = await this.#compare(head, await this.#options.disk.read(this.file), 0);
    const names = [...changed.keys()];
    if (content !== null) return { kind: "retire", names, tombstones: names.filter((name) => !changed.get(name)) };
    await this.#remember({ ...(this.#state ?? noState), isEdited: false });
    return null;
  }

  get #head(): Head | undefined {
    const { id, isPrivate, isRemovable } = this.file;
    return isPrivate === true && isRemovable !== true ? undefined : this.#options.store.heads.get(id);
  }

  get #importedVersion(): number {
    return this.#options.store.imports.get(this.file.id) ?? 0;
  }

  #isRemoval(content: Buffer | null): boolean {
    return this.file.isRemovable === true && content?.equals(removedContent) === true;
  }

  async #update(head: Head | undefined, signature: string): Promise<boolean> {
    const { disk, logger } = this.#options;
    const { file } = this;
    const before = await disk.read(file);
    const digest = await this.#digestOf(before);
    const known = this.#state ?? (await this.#stateAtStartup(head, before, digest));
    const state = { ...known, digest, isEdited: known.isEdited || (known.version > 0 && digest !== known.digest) };
    if (digest !== known.digest) this.#savedAt = (await this.#isChange(before)) ? this.#options.clock.now() : null;
    this.#signature = signature;
    const applied = head?.epoch === state.epoch && state.version <= head.version ? state.version : 0;
    if (head === undefined || applied === head.version) {
      await this.#remember(state);
      return false;
    }
    this.#state = state;
    const isLoad = this.isHeld && applied < this.#importedVersion;
    const isWhole = (isLoad && file.lines?.onlyGrows !== true) || file.lines === undefined;
    const { content, superseded, removed, hasMore } = await (isLoad && file.lines !== undefined
      ? this.#load(head, before, file.lines)
      : this.#updateOf(head, before, applied));
    if (content !== null) {
      // Only a version that came from the cluster can be overwritten without a copy.
      if (isWhole && before !== null && !this.isBlank && (applied === 0 || state.isEdited || isLoad)) {
        if (this.isHeld && this.#options.wasStandalone())
          throw new AkasaError("usage", `${file.path} differs from the cluster's file; ${standaloneAdvice}`);
        const copy = await disk.keep(file, before);
        logger.warn("saved a local file before replacing it with the cluster's version", { file: file.path, copy });
      }
      await (this.#isRemoval(content) ? disk.remove(file) : disk.replace(file, content, before));
      logger.info("applied the cluster configuration", { document: file.id, version: head.version });
      // Forces another read, which detects an edit that was made right after this write.
      this.#signature = "";
    }
    if (isWhole) this.#savedAt = null;
    for (const name of removed.slice(0, supersededMax - this.#removedElsewhere.size)) this.#removedElsewhere.add(name);
    this.#rolledBackAt = head.isRollback === true ? this.#options.clock.now() : -Infinity;
    await this.#remember({
      epoch: head.epoch,
      version: head.version,
      digest: content === null ? digest : await this.#digestOf(content),
      isEdited: hasMore ?? (state.isEdited && !isWhole),
      superseded: [...state.superseded, ...superseded].slice(-supersededMax),
    });
    return true;
  }

  /** True if the file's new content is an operator's change for the whole cluster. */
  async #isChange(content: Buffer | null): Promise<boolean> {
    const { disk, hasStarted } = this.#options;
    const { isManaged, isRemovable, needsAgreement, lines } = this.file;
    if (isManaged !== true || needsAgreement === true || lines?.onlyGrows === true || !hasStarted()) return false;
    // A lost directory takes the state with it, and a full disk leaves an empty file.
    if (content === null) return this.isHeld && isRemovable === true && (await disk.readState(this.file)) !== null;
    return content.length > 0 && (this.isHeld || isRemovable === true);
  }

  /**
   * Decides on a file that has changed while the node was stopped. It stays, unless it is new, lost, or an old
   * copy with content that the cluster has replaced before. Version 0 applies all versions again.
   */
  async #stateAtStartup(head: Head | undefined, content: Buffer | null, digest: string): Promise<FileState> {
    let state = parseState(await this.#options.disk.readState(this.file));
    if (head !== undefined && this.isHeld) {
      const old = this.#options.reportBeforeUpgrade();
      const { id, isRemovable, lines } = this.file;
      // 0.4.0 adds an import to its own lines, instead of replacing them.
      if (content !== null && state.digest === digest && (old === null || state.isEdited)) return state;
      // A start creates an empty file in place of a lost one.
      const mayBeDeleted = isRemovable === true && state.version > 0 && !outlastsAbsence(this.file);
      const isEdit = content === null ? mayBeDeleted : content.length > 0;
      if (!isEdit || this.#options.hasNewFiles || lines?.onlyGrows === true || old?.[id]?.digest === digest)
        return { ...state, version: 0 };
      // An upgrade never replaces content that had no vote on the import.
      if (old !== null)
        state = { ...state, epoch: head.epoch, version: Math.max(state.version, this.#importedVersion) };
    }
    if (head === undefined || state.version === 0 || state.digest === digest) return state;
    const known = new Set(state.superseded);
    const { superseded } = await this.#compare(head, content, 0);
    const isLost = content === null && this.file.lines !== undefined;
    if (!isLost && !superseded.some((each) => known.has(each))) return state;
    this.#options.logger.warn("configuration file is an old copy; updating it", { file: this.file.path });
    return { ...state, version: 0 };
  }

  /** Replaces all lines of the file. An equivalent file keeps its comments. */
  async #load({ segments }: Head, before: Buffer | null, lines: LineFormat): Promise<Update> {
    const stored = await this.#storedLines(segments, lines, null);
    const content = lines.onlyGrows === true ? await this.#storedLines(segments, lines, before) : stored;
    const digest = await this.#digestOf(content);
    const hasMore =
      content !== stored && (await this.#options.finish(changesBetween(stored, content, lines))).length > 0;
    if (digest === this.report.digest) return { ...noUpdate, hasMore };
    const { removed } = await this.#options.finish(differenceOf(before, content));
    return { ...noUpdate, content, hasMore, superseded: removed.slice(-supersededMax).map(digestOf) };
  }

  /** The file that results from applying all entries to `base`. */
  async #storedLines(segments: Head["segments"], lines: LineFormat, base: Buffer | null): Promise<Buffer> {
    const { store, finish } = this.#options;
    const { content } = await finish(withEntries(base, await store.entriesAfter(this.file.id, segments, 0), lines));
    return content ?? base ?? Buffer.from(`${lines.whenEmpty ?? ""}\n`);
  }

  /** @throws AkasaError if the catalog refuses the content */
  async #updateOf(head: Head, before: Buffer | null, applied: number): Promise<Update> {
    const update = await this.#compare(head, before, applied);
    if (this.#isRemoval(update.content)) return update;
    const refusal = update.content === null ? null : (this.file.refusalOf?.(update.content, before) ?? null);
    if (refusal !== null) throw new AkasaError("config_invalid", `${this.file.path}: ${refusal}`);
    return update;
  }

  /** Applies the versions after `applied` to the content, without writing the result. */
  async #compare({ segments }: Head, before: Buffer | null, applied: number): Promise<Update> {
    const { store, finish } = this.#options;
    const { id, lines, isManaged } = this.file;
    // The import of another node's file adds nothing to a deployed file.
    const skipped = isManaged === true ? applied : Math.max(applied, this.#importedVersion);
    if (lines !== undefined) {
      const newer = await store.entriesAfter(id, segments, applied);
      const entries = newer.filter((entry) => entry.version > skipped || entry.lines.length === 0);
      const { content, superseded, changed } = await finish(withEntries(before, entries, lines));
      const removed = entries.flatMap((entry) => (entry.lines.length === 0 ? [entry.name] : []));
      return { content, superseded: superseded.slice(-supersededMax).map(digestOf), changed, removed };
    }
    const [segment] = segments;
    const stored = segment === undefined || segment.version <= skipped ? null : await store.read(id, segment);
    const content = (stored && before && this.file.localize?.(stored, before)) ?? stored;
    if (content === null || (before === null ? this.#isRemoval(content) : before.equals(content))) return noUpdate;
    return { ...noUpdate, content, superseded: before === null ? [] : [await this.#digestOf(before)] };
  }

  async #digestOf(content: Buffer | null): Promise<string> {
    const { id, lines, isBinary, isPrivate } = this.file;
    if (content === null || this.#isRemoval(content)) return "";
    if (lines !== undefined) return this.#options.finish(digestOfLines(content));
    if (isBinary === true) return digestOf(content);
    const text = decodeText(content).replaceAll(/\r\n?/g, "\n").trimEnd();
    return isPrivate === true ? privateDigestOf(text, id) : digestOf(text);
  }

  async #remember(state: FileState): Promise<void> {
    const before = this.#state;
    this.#state = state;
    const fields = ["epoch", "version", "digest", "isEdited"] as const;
    if (state.version === 0 || fields.every((field) => state[field] === before?.[field])) return;
    await this.#options.disk.writeState(this.file, JSON.stringify(state)).catch(() => {
      // The directory is read-only. Without a state, the next start applies all versions again.
    });
  }
}

function parseState(text: string | null): FileState {
  try {
    return { ...noState, ...(JSON.parse(text ?? "{}") as Partial<FileState>) };
  } catch {
    // Without a state, all versions are applied again.
    return noState;
  }
}
