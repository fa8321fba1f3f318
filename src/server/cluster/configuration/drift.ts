import type { ConfigurationDrift } from "../../shard/mod.ts";
import { canonicalAddressOf } from "../node/node-info.ts";
import type { FileReport, Head, NodeReport, SettingsReport } from "./document.ts";

const absent: FileReport = { version: 0, digest: "" };

/** A node that does not configure these files admits no account with them. */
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
    const failed = files.flatMap(({ node, problem }) =>
      problem === undefined ? [] : [{ node, isImportable: false, reason: problem }],
    );
    // A node that is still applying a change has not drifted.
    const settled = files.filter(
      (file) => file.problem === undefined && (file.version >= version || file.digest === ""),
    );
    const isImportable = files.some(({ isManaged }) => isManaged === true);
    const different = outliers(settled).map(({ node, digest }) => ({
      node,
      isImportable,
      reason: digest === "" ? "the file is missing or not configured" : "the file differs from other nodes",
    }));
    return [...failed, ...different].map((drift) => Object.assign(drift, { document }));
  });
}

type NodeSettings = readonly [node: string, report: SettingsReport];

/** Like {@link driftIn}, for the settings by node. Only nodes of the same version are compared. */
export function settingsDriftIn(reports: readonly NodeSettings[]): ConfigurationDrift[] {
  const started = reports.filter(([, { digests }]) => Object.keys(digests).length > 0);
  const ofVersions = [...Map.groupBy(started, ([, { version }]) => version).values()];
  return [...ofVersions.flatMap(differentSettings), ...wrongAddresses(reports)];
}

/** A setting is compared among the nodes that have it, except that nodes with a floating address need all listeners. */
function differentSettings(reports: readonly NodeSettings[]): ConfigurationDrift[] {
  const keys = new Set(reports.flatMap(([, { digests }]) => Object.keys(digests)));
  const sharing = reports.filter(([, { floatingAddress }]) => floatingAddress !== undefined);
  return [...keys].flatMap((key) => {
    const copies = reports.flatMap(([node, { digests }]) =>
      key in digests ? [{ node, digest: digests[key] ?? "" }] : [],
    );
    const isNeeded = key.startsWith("listeners.") && sharing.some(([, { digests }]) => key in digests);
    const lacking = sharing.filter(
      ([, { digests, local = [] }]) => isNeeded && !(key in digests || local.includes(key)),
    );
    const document = `settings/${key}`;
    const onPurpose = `if that is intended, add ${key} to cluster.local_settings`;
    const unopened = `this node lacks the listener, whose clients it would refuse after a failover; ${onPurpose} on the node that has it`;
    return [
      ...outliers(copies).map(({ node }) => ({ node, document, reason: `${differenceIn(key)}; ${onPurpose}` })),
      ...lacking.map(([node]) => ({ node, document, reason: unopened })),
    ];
  });
}

function differenceIn(key: string): string {
  if (key.startsWith("files."))
    return "a schema or module that it needs is missing or differs from other nodes; copy the correct file";
  const what =
    key === "hooks" || key === "plugins" ? "the list of modules or their running code" : "the setting or its file";
  return `${what} differs from other nodes; correct it, and reload or restart the node`;
}

/** A floating address that is a host name cannot decide which node is wrong, so the majority does. */
function wrongAddresses(reports: readonly NodeSettings[]): ConfigurationDrift[] {
  const copies = reports.flatMap(([node, { keepalivedAddress: digest, floatingAddress = "" }]) =>
    digest === undefined ? [] : [{ node, digest, expected: canonicalAddressOf(floatingAddress) }],
  );
  const unusual = outliers(copies);
  return copies
    .filter((copy) => (copy.expected === null ? unusual.includes(copy) : copy.digest !== copy.expected))
    .map(({ node, digest, expected }) => ({
      node,
      document: "settings/keepalived",
      reason: `keepalived has the address ${digest}, unlike ${expected === null ? "the other nodes" : `cluster.floating_address (${expected})`}; correct keepalived.conf, and restart keepalived`,
    }));
}

/** The copies that differ from the most common content, or all copies after a tie. */
function outliers<Copy extends { readonly digest: string }>(copies: readonly Copy[]): Copy[] {
  const groups = [...Map.groupBy(copies, ({ digest }) => digest).values()];
  const [first = [], second = []] = groups.toSorted((one, other) => other.length - one.length);
  return copies.filter((copy) => first.length === second.length || !first.includes(copy));
}
