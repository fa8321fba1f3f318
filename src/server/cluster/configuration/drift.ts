import type { ConfigurationDrift } from "../../shard/mod.ts";
import type { FileReport, Head, NodeReport, SettingsReport } from "./document.ts";

const absent: FileReport = { version: 0, digest: "" };

/** A node that does not configure these files admits no account with them. 0.4.0 does not report the CAs. */
const optionalDocuments: ReadonlySet<string> = new Set(["api-keys", "dashboard-users", "ca/devices", "ca/server"]);

/** A node omits a document that it has no file for, or reports its latest version as failed without a problem. */
function isConfigured(file: FileReport | undefined): boolean {
  return file !== undefined && (file.failedVersion === undefined || file.problem !== undefined);
}

/**
 * Finds the files that lack the latest version, or differ from the files of most other nodes. Without a single most
 * common content, the files of all nodes are reported.
 * @param reports the reports of the nodes to compare
 */
export function driftIn(
  reports: ReadonlyMap<string, NodeReport>,
  heads: ReadonlyMap<string, Pick<Head, "version">>,
): ConfigurationDrift[] {
  const documents = new Set([...reports.values()].flatMap((report) => Object.keys(report)));
  return [...documents].toSorted().flatMap((document) => {
    const version = heads.get(document)?.version ?? 0;
    const files = [...reports]
      .filter(([, report]) => !optionalDocuments.has(document) || isConfigured(report[document]))
      .map(([node, report]) => ({ node, ...(report[document] ?? absent) }));
    const failed = files.flatMap(({ node, problem }) => (problem === undefined ? [] : [{ node, reason: problem }]));
    // A node that is still applying a change has not drifted.
    const settled = files.filter(
      (file) => file.problem === undefined && (file.version >= version || file.digest === ""),
    );
    const different = outliers(settled).map(({ node, digest }) => ({
      node,
      reason: digest === "" ? "the file is missing or not configured" : "the file differs from other nodes",
    }));
    return [...failed, ...different].map(({ node, reason }) => ({ node, document, reason }));
  });
}

/** Like {@link driftIn}, for the settings by node. A listener is compared among the nodes that have it. */
export function settingsDriftIn(reports: readonly (readonly [string, SettingsReport])[]): ConfigurationDrift[] {
  const settings = reports.flatMap(([node, { version, digests }]) =>
    Object.entries(digests).map(([key, digest]) => ({ node, version, key, digest })),
  );
  const groups = [...Map.groupBy(settings, ({ version, key }) => `${version} ${key}`).values()];
  const reason = "the configuration file differs from other nodes; correct it, and reload or restart the node";
  return groups.flatMap(outliers).map(({ node, key }) => ({ node, document: `settings/${key}`, reason }));
}

/** The copies that differ from the most common content, or all copies after a tie. */
function outliers<Copy extends { readonly digest: string }>(copies: readonly Copy[]): Copy[] {
  const groups = [...Map.groupBy(copies, ({ digest }) => digest).values()];
  const [first = [], second = []] = groups.toSorted((one, other) => other.length - one.length);
  return copies.filter((copy) => first.length === second.length || !first.includes(copy));
}
