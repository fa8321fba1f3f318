// The vocabulary of the replicated configuration; docs/internals/replicated-configuration.md describes the protocol.
import { createHash } from "node:crypto";
import type { SharedProblem } from "../../shard/mod.ts";

/** The format of a file that has one user or key per line. */
export interface LineFormat {
  /** Returns the user or key that a line belongs to, or null for a comment, an empty line or an invalid line. */
  readonly nameOf: (line: string) => string | null;
  /** Tells apart the lines of one name that change independently. Absent: an edit replaces all lines of the name. */
  readonly keyOf?: (line: string) => string | null;
  /** True if a name can have several lines, so that a new line does not replace the existing lines. */
  readonly isAdditive: boolean;
  /** True if an edit can depend on the lines of other names, so that it is repeated after any concurrent change. */
  readonly isInterdependent?: boolean;
  /** True if names are never removed, so that the files of all nodes can be united. */
  readonly onlyGrows?: boolean;
  /** True for the lines that must precede all others, because the first line determines how the file is parsed. */
  readonly isLeading?: (line: string) => boolean;
  /** The comment that marks a file from which the last name was removed. Default: none. */
  readonly whenEmpty?: string;
}

/** A configuration file of this node. */
export interface DocumentFile {
  /** Identifies the document on all nodes, such as `flows/readings`. The path can differ between nodes. */
  readonly id: string;
  readonly path: string;
  /** Set if the document is replicated line by line. Default: the whole file is replicated. */
  readonly lines?: LineFormat;
  /** True if etcd is to hold the whole file. Default: an operator deploys the file, and etcd holds only changes. */
  readonly isManaged?: boolean;
  /** True if a node may serve clients without the cluster's version of the managed file. */
  readonly isOptional?: boolean;
  /** True if an edit of the managed file is committed only when all nodes have made it. */
  readonly needsAgreement?: boolean;
  /** True for a flow. It restricts no client, but stops in the whole cluster if the coordinating node lacks it. */
  readonly isFlow?: boolean;
  /** The text with which the broker creates the file. Default: empty. */
  readonly initialText?: string;
  /** True for a file that flows or rules need. It is committed and applied before them. */
  readonly isDependency?: boolean;
  /** True for a WebAssembly module. */
  readonly isBinary?: boolean;
  /** True if the file can contain secrets. Unless it is removable, it is compared, but never replicated. */
  readonly isPrivate?: boolean;
  /** True if the API can create and delete the file. */
  readonly isRemovable?: boolean;
  /** True if the file's previous version is kept for a rollback. */
  readonly keepsPrevious?: boolean;
  /** Adapts the paths in the cluster's content to this node. Default: the content stays. */
  readonly localize?: (content: Buffer, current: Buffer) => Buffer;
  /** Returns why the content must not replace the local file, or null. Default: all content is accepted. */
  readonly refusalOf?: (content: Buffer, current: Buffer | null) => string | null;
}

/** True for a flow or a connection. Its absence on a node is no sign that an operator has removed it. */
export function outlastsAbsence({ isManaged, isRemovable, isFlow, isOptional }: DocumentFile): boolean {
  return isManaged === true && isRemovable === true && (isFlow === true || isOptional === true);
}

/** The content of a removable document whose file is deleted. It is not valid YAML. */
export const removedContent: Buffer = Buffer.from("\0removed");

/** Maps documents to local files. Only these files are ever written, whatever etcd contains. */
export interface DocumentCatalog {
  /** The files that this node's configuration references. */
  list(): readonly DocumentFile[];
  /** The file for a document that is not in the list, but may be created. Null for all other documents. */
  creatable(id: string): DocumentFile | null;
  /** @throws AkasaError if the content of the local file is invalid, or has a secret that etcd must not store */
  checkImport(file: DocumentFile, content: Buffer): Promise<void>;
}

/** The broker's files on this node. */
export interface NodeFiles {
  readonly catalog: DocumentCatalog;
  /** True if the managed files have been created since the node last joined. */
  readonly hasNewFiles: boolean;
  /** True while the managed files are a standalone broker's, and the node has not joined with them. */
  readonly wasStandalone: () => boolean;
  /** Makes the broker load the files that have changed. */
  readonly reload: () => Promise<void>;
}

/** The latest change to one user or key. */
export interface Entry {
  readonly name: string;
  /** The document version that made the change. */
  readonly version: number;
  /** Empty for a removal (a tombstone). */
  readonly lines: readonly string[];
  /** True if the lines are added to the existing lines of the name. Otherwise they replace them. */
  readonly adds?: boolean;
}

/** An entry before it is committed. */
export type EntryChange = Omit<Entry, "version">;

/** A change to a document. An import makes the document equal to the managed file of one node. */
export type DocumentChange =
  | { readonly kind: "content"; readonly content: Buffer; readonly isRollback?: boolean; readonly isImport?: true }
  | { readonly kind: "entries"; readonly entries: readonly EntryChange[]; readonly isImport?: true }
  /** Forgets entries, or the content of a whole-file document, because deployed files have superseded them. */
  | { readonly kind: "retire"; readonly names: readonly string[]; readonly tombstones: readonly string[] };

/** Immutable bytes in etcd: the content of a file, or a JSON array of entries. */
export interface Segment {
  readonly id: string;
  /** The document version that wrote the segment. No entry in the segment is newer. */
  readonly version: number;
  readonly bytes: number;
}

/** The current state of a document in etcd. */
export interface Head {
  /** Chosen when the document is created. Versions of different epochs are not comparable. */
  readonly epoch: string;
  readonly version: number;
  /** Oldest first. A whole-file document has at most one segment. */
  readonly segments: readonly Segment[];
  /** Tokens of the latest commits, by which a writer recognizes a commit whose response was lost. */
  readonly commits: readonly string[];
  /** True if the latest change was a rollback. */
  readonly isRollback?: boolean;
  /** The etcd revision of the head, for compare-and-swap. */
  readonly revision: number;
}

/** A node's report on one of its files. */
export interface FileReport {
  /** The version that the file includes; 0 if there is none. */
  readonly version: number;
  /** Equal on nodes whose files are equivalent. Empty if the file does not exist. */
  readonly digest: string;
  /** The version that the node could not apply. */
  readonly failedVersion?: number;
  /** Why that version was not applied. Absent if the node has no such file in its configuration. */
  readonly problem?: string;
  /** True if the problem is that the file is read-only. */
  readonly isReadOnly?: boolean;
  /** True for a managed file. The stored reports of 0.4.0 never have it. */
  readonly isManaged?: boolean;
  /** True if the file is blank, and a node of the new cluster may yet bring its content. */
  readonly abstains?: boolean;
}

/** A node's reports by document ID. */
export type NodeReport = Readonly<Record<string, FileReport>>;

/** A node's report on its configuration file and its problems. */
export interface SettingsReport {
  /** The version of Akasa. Versions differ in their keys and defaults, so their digests are not comparable. */
  readonly version: string;
  /** Empty until the node's shards have started. */
  readonly digests: Readonly<Record<string, string>>;
  /** `cluster.floating_address`. Nodes that have it must have the same listeners. */
  readonly floatingAddress?: string | undefined;
  /** `cluster.local_settings`. */
  readonly local?: readonly string[] | undefined;
  /** The address that keepalived would give this node. Absent if keepalived does not state it. */
  readonly keepalivedAddress?: string | undefined;
  /** The node's own problems. They are a part of this report, which a node overwrites after a rollback. */
  readonly problems?: readonly SharedProblem[] | undefined;
}

/** A node in the node list. */
export interface Member {
  readonly name: string;
  readonly isRunning: boolean;
  /** True if the cluster was created from this node's data. */
  readonly isFounder?: boolean;
  /** True if a new cluster waits to learn whether this node has a standalone broker's files. */
  readonly isAwaited?: boolean;
}

/** A short SHA-256 hash. */
export function digestOf(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("base64url").slice(0, 16);
}
