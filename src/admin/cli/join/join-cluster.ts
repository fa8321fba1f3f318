// `akasa cluster join --token`: gives an empty machine the configuration and the certificates of a node.

import { createPublicKey } from "node:crypto";
import { existsSync } from "node:fs";
import { asciiJson, AkasaError, requireClusterSupport, systemClock } from "../../../foundation/base/mod.ts";
import {
  clusterTlsOf,
  loadConfig,
  memberOf,
  newFilesMarkerOf,
  nodeName,
  patchYaml,
  valueAt,
  withPathsRelativeTo,
} from "../../../foundation/config/mod.ts";
import { authorityFiles, currentServerFolder, loadSigning, readAuthority } from "../../../network/ca/mod.ts";
import { checkEtcdForJoin } from "../../../server/cluster/mod.ts";
import { BackupReader } from "../../../storage/archive/mod.ts";
import { joinAddressOf, type JoinOffer, type JoinPlan, type JoinStep, parseJoinToken } from "../../http/mod.ts";
import { askToken } from "../ask-password.ts";
import { safeText } from "../safe-text.ts";
import { withSettings } from "../with-settings.ts";
import { JoinTarget, type TargetOptions } from "./join-target.ts";
import { isServiceLog, joinedValues, witnessValues } from "./joined-config.ts";
import { addressTowards, callMember } from "./member-client.ts";
import { checkNodePorts, saveFile, startCommand } from "./node-setup.ts";

/** The flags of a join with a token. */
export interface JoinOptions extends TargetOptions {
  readonly token: string;
  readonly node?: string;
  readonly replace?: string;
  readonly witness?: boolean;
  readonly set?: readonly string[];
  readonly caKey?: string;
  readonly json?: boolean;
}

/** The member's configuration: the text for its comments, and the values with the paths of this machine. */
interface Inherited {
  readonly text: string;
  readonly values: Readonly<Record<string, unknown>>;
}

/** @throws AkasaError, CommandError. The command can then be repeated with the same token. */
export async function joinCluster(member: string, options: JoinOptions): Promise<void> {
  requireClusterSupport();
  const { set = [], witness: isWitness = false } = options;
  const source = { input: process.stdin, prompt: process.stderr };
  const token = parseJoinToken(options.token === "-" ? await askToken(source) : options.token);
  if (set.some((pair) => /^(?:data_dir|cluster(?:\.(?:node|witness|tls[\w.]*))?)=/.test(pair)))
    throw new AkasaError("usage", "--set cannot change cluster.tls, or what --data-dir, --node and --witness set");
  const target = new JoinTarget(options);
  const { configFile, dataDirectory } = target;
  const ownAddress = await addressTowards(member);
  const node = nodeName(options.node ?? ownAddress);
  await checkNodePorts(node, valueAt(withSettings({}, set), ["cluster", "bind_address"]));

  const { newKey, pemOf } = await loadSigning();
  const key = await newKey("ecdsa");
  const publicKey = createPublicKey(key).export({ type: "spki", format: "pem" });
  const replaces = options.replace === undefined ? null : nodeName(options.replace);
  const request = { secret: token.secret, attempt: await target.begin(), node, replaces, isWitness, publicKey };
  const call = (step: JoinStep): Promise<Buffer> => callMember(member, token, step, request);
  const offer = JSON.parse((await call("certificate")).toString()) as JoinOffer;
  const { authorities, runsEtcd } = offer;
  if (runsEtcd) {
    const { peer } = memberOf({ tls: clusterTlsOf(dataDirectory) }, offer.member);
    await checkEtcdForJoin(peer, {
      tls: { ca: authorities, cert: offer.certificate, key: pemOf(key) },
      clock: systemClock,
    });
  }
  await target.clear();
  const inherited = isWitness ? { text: "", values: witnessValues } : await unpack(await call("files"), target);
  await target.asOwner(() => {
    const tls = clusterTlsOf(dataDirectory);
    saveFile(tls.ca_file, authorities);
    saveFile(tls.cert_file, offer.certificate);
    saveFile(tls.key_file, pemOf(key));
  });

  const values = joinedValues(inherited.values, { ...offer, node, dataDirectory });
  const isMovable = values["relative_paths"] === "config_file";
  const text = patchYaml(
    inherited.text,
    withSettings(isMovable ? withPathsRelativeTo(configFile, values) : values, set),
  );
  const { config } = loadConfig({ file: configFile, text, env: {} });
  if (offer.serverNames.length > 0) await signServer(target, [...offer.serverNames, joinAddressOf(node).host], options);
  // The copies may be outdated when the node starts, and must then yield to the files in etcd.
  if (config.managed_files) await target.asOwner(() => saveFile(newFilesMarkerOf(config), ""));

  const changes = JSON.parse((await call("membership")).toString()) as JoinPlan["changes"];
  await target.commit(text);
  if (replaces !== null && replaces !== node && !changes.some(({ kind }) => kind === "leave"))
    warn(`no node was removed, because ${replaces} is not in the cluster`);
  const result = { node, nodes: offer.nodes, configFile, dataDirectory };
  const summary = `This machine has joined as ${node}. Start it:\n  ${startCommand(configFile)}`;
  process.stdout.write(`${options.json === true ? asciiJson(result) : summary}\n`);
}

async function unpack(backup: Buffer, target: JoinTarget): Promise<Inherited> {
  await using reader = new BackupReader("the member's response", backup);
  const { config, folders, omissions } = await reader.manifest();
  await target.addFiles(reader, folders);
  for (const omission of omissions) warn(`not copied from the member: ${omission}`);
  const edits = config.edits.filter((edit) => !isServiceLog(edit, target.configFile));
  return { text: config.text, values: target.layout.withPaths(config.values, edits) };
}

/** Creates the server certificates, with keys of this node's own. */
async function signServer(target: JoinTarget, names: readonly string[], { caKey }: JoinOptions): Promise<void> {
  const folder = currentServerFolder(target.dataDirectory);
  if (folder === null) return;
  if (caKey === undefined && !existsSync(authorityFiles(folder).keyFile))
    throw new AkasaError("usage", "the member lacks the server CA's key; repeat the command with --ca-key FILE");
  const authority = readAuthority(folder, caKey);
  const { renewServer } = await loadSigning();
  await target.asOwner(() => renewServer(folder, authority, { now: systemClock.wallTime(), change: () => names }));
}

function warn(text: string): void {
  process.stderr.write(`akasa: warning: ${safeText(text)}\n`);
}
