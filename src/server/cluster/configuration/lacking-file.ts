// Decides whether a node with a new disk has the content that only the files of the other nodes hold.
import { digestOf, type FilePreview, type FileReport, type Head, type NodeReport } from "./document.ts";
import { isConfigured, optionalDocuments } from "./drift.ts";

/** A managed file of a node with a new disk. */
export interface NewFile {
  readonly id: string;
  readonly node: string;
  /** Null if the node has no place for the file yet. */
  readonly preview: FilePreview | null;
  readonly head: Pick<Head, "version" | "segments"> | undefined;
}

/** A document whose content a node lacks. */
export interface LackingFile {
  readonly id: string;
  /** Another node that has reported the content; null if only the lost disk had it. */
  readonly source: string | null;
}

const absent: FileReport = { version: 0, digest: "" };
const namedMax = 5;

function isEmpty(digest: string): boolean {
  return digest === "" || digest === digestOf("");
}

/**
 * Returns null if the node may use its file.
 * @param reports the latest reports of the cluster's nodes, including nodes that are down and the node's lost disk
 */
export function lackingFile(
  { id, node, preview, head }: NewFile,
  reports: ReadonlyMap<string, NodeReport>,
): LackingFile | null {
  const { own = "", updated = "", hasLines = false } = preview ?? {};
  if (!hasLines && head !== undefined && head.segments.length > 0) return null;
  // `akasa init` gives each node its own accounts. Other API keys or logins also grant no access to messages.
  if (hasLines && !isEmpty(own) && (!reports.has(node) || optionalDocuments.has(id))) return null;
  const files = [...reports]
    .filter(([, report]) => !hasLines || isConfigured(report[id]))
    .map(([name, report]) => ({ name, ...(report[id] ?? absent) }));
  const current = files.filter(({ version }) => version >= (head?.version ?? 0));
  const compared = current.length > 0 ? current : files;
  const different = compared.filter(({ digest }) => digest !== updated && (isEmpty(own) || digest !== own));
  const sources = different.filter(({ digest }) => !isEmpty(digest)).map(({ name }) => name);
  // One empty peer proves nothing: an earlier release lets a replaced node join without its files.
  const agreeingMin = isEmpty(own) ? sources.length + 1 : 1;
  if (sources.length === 0 || compared.length - different.length >= agreeingMin) return null;
  return { id, source: sources.find((name) => name !== node) ?? null };
}

/** Tells the operator which files to copy into the managed directory. */
export function adviceFor(lacking: readonly LackingFile[], folder: string): string {
  const names = lacking.slice(0, namedMax).map(({ id }) => id);
  if (lacking.length > namedMax) names.push(`${lacking.length - namedMax} more`);
  const source = lacking.find((file) => file.source !== null)?.source ?? "a backup";
  const problem = `its managed files are new, and lack the cluster's content of ${names.join(", ")}`;
  return `${problem}; copy the files from ${source} to ${folder}, and the node joins without a restart`;
}
