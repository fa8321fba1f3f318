// Derives the configuration of a joining node from the configuration of a member.

import { dirname } from "node:path";
import {
  clusterTlsOf,
  type FileReference,
  installed,
  isMapping,
  parseNodeAddress,
  stringsIn,
  valueAt,
} from "../../../foundation/config/mod.ts";
import { joinAddressOf, type JoinOffer } from "../../http/mod.ts";
import { bracketed } from "./member-client.ts";

type Values = Readonly<Record<string, unknown>>;

/** A joining node. */
export interface NewNode extends Pick<JoinOffer, "member" | "nodes"> {
  readonly node: string;
  readonly dataDirectory: string;
}

/** The keys that may contain the address of the member's machine. */
const addressKeys = /^(?:listeners\.\w+\.(?:\d+\.)?addr|acme\.addr|cluster\.server_reference)$/;

/** A witness inherits nothing. */
export const witnessValues: Values = {
  relative_paths: "config_file",
  durability: "quorum",
  cluster: { witness: true },
};

/** True for a log file that keeps its path, because the Debian package creates its directory and rotates the file. */
export function isServiceLog({ key, written }: Pick<FileReference, "key" | "written">, configFile: string): boolean {
  return configFile === installed.file && key.join(".") === "log_to" && dirname(written) === "/var/log/akasa";
}

/** Returns the member's values with the identity and the addresses of the new node. */
export function joinedValues(inherited: Values, { node, nodes, member, dataDirectory }: NewNode): Values {
  const values = structuredClone(inherited);
  const [from, to] = [joinAddressOf(member).host, joinAddressOf(node).host];
  for (const [key, text] of stringsIn(values)) {
    if (!addressKeys.test(key.join(".")) || parseNodeAddress(text)?.host.toLowerCase() !== from) continue;
    const address = `${bracketed(to)}${/:\d+$/.exec(text)?.[0] ?? ""}`;
    Reflect.set(valueAt(values, key.slice(0, -1)) as object, key.at(-1) ?? "", address);
  }
  const section = Object.entries(isMapping(values["cluster"]) ? values["cluster"] : {});
  const shared = section.filter(([key]) => key !== "bind_address" && key !== "bootstrap");
  return {
    ...values,
    ...("node_id" in values ? { node_id: node.replaceAll(/[^\w.-]/g, "-").slice(0, 64) } : {}),
    data_dir: dataDirectory,
    cluster: { ...Object.fromEntries(shared), node, nodes, tls: clusterTlsOf(dataDirectory) },
  };
}
